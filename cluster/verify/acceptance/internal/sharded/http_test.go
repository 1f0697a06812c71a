package sharded

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/laurocaetano/foxtail/engine/transcript"
)

// httpRequest is a request to the HTTP API. The requests of all users share one connection to each node.
type httpRequest struct {
	node         int
	user         string
	method, path string
	body         []byte
	onceNumber   int // the number in the header Idempotency-Key, or 0 for no such header
}

func requestOverHTTP(r *run, a *actor) {
	s := r.script
	request := httpRequest{node: a.node, user: pick(s, userNames...), method: "POST"}
	if s.oneIn(2) {
		r.runHTTPPipeline(request)
		return
	}

	p := s.place()
	for p.db != 0 {
		p = s.place()
	}
	keyPath := "/kv/" + url.PathEscape(s.stringKey(p))
	switch s.rng.IntN(6) {
	case 0:
		request.method, request.path, request.body = "PUT", keyPath, fmt.Append(nil, s.number())
	case 1:
		request.method, request.path = "DELETE", keyPath
	case 2:
		request.method, request.path = "GET", pick(s, keyPath, "/kv/?prefix=%7B&limit=5")
	case 3:
		request.path, request.body = "/multi-exec", r.encode(s.body(p))
	default:
		request.path, request.body = "/", r.encode([]command{s.write(p)})
		request.body = request.body[1 : len(request.body)-1]
	}
	attempts := 1
	if request.method != "GET" && s.oneIn(2) {
		request.onceNumber, attempts = s.number(), 2
	}

	for range attempts {
		r.note("%s over HTTP: %s %s %s, number %d", request.user, request.method, request.path, request.body,
			request.onceNumber)
		r.compare([]command{{request.method, request.path}}, func(s *side, commands []command) []call {
			return []call{{command: commands[0], reply: r.send(s, request)}}
		})
		request.node++
	}
}

func (r *run) encode(commands []command) []byte {
	text, err := json.Marshal(commands)
	if err != nil {
		r.t.Fatal(err)
	}
	return text
}

// send returns the response to a request, with the status and the entity tag as the first element.
func (r *run) send(s *side, request httpRequest) transcript.Value {
	target := s.node(request.node).url + request.path
	message, err := http.NewRequest(request.method, target, bytes.NewReader(request.body))
	if err != nil {
		r.t.Fatal(err)
	}
	message.SetBasicAuth(request.user, password)
	if request.onceNumber > 0 {
		session := s.variables[onceSessionOf(request.user)]
		message.Header.Set("Idempotency-Key", fmt.Sprint(session, " ", request.onceNumber))
	}

	response, err := s.http.Do(message)
	if err != nil {
		r.t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	return transcript.Value{Kind: transcript.Array, Elems: []transcript.Value{
		{Kind: transcript.Status, Str: []byte(response.Status + " " + response.Header.Get("ETag"))},
		{Kind: transcript.Status, Str: body},
	}}
}

func (r *run) runHTTPPipeline(request httpRequest) {
	var commands []command
	fresh := &actor{} // Each request is a new session.
	for range 1 + r.script.rng.IntN(6) {
		p := r.script.place()
		commands = append(commands, fresh.in(p, r.script.data(p))...)
	}

	r.noteCommands(request.user+" over HTTP at "+r.sharded.node(request.node).Name, commands)
	r.compare(commands, func(s *side, commands []command) (calls []call) {
		request.path, request.body = "/pipeline", r.encode(commands)
		response := r.send(s, request)
		var results []struct {
			Result json.RawMessage
			Error  string
		}
		if err := json.Unmarshal(response.Elems[1].Str, &results); err != nil || len(results) != len(commands) {
			r.t.Fatalf("the response to a pipeline of %d commands is %v (%v)", len(commands), response, err)
		}

		var state session
		for i, result := range results {
			reply := transcript.Value{Kind: transcript.Status, Str: result.Result}
			if result.Error != "" {
				reply = transcript.Err("%s", result.Error)
			}
			calls = append(calls, state.observe(commands[i], reply))
		}
		return calls
	})
}
