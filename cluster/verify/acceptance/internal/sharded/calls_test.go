package sharded

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine/transcript"
)

// command is the name and the arguments of a request.
type command []string

func cmd(words ...any) command {
	c := make(command, len(words))
	for i, word := range words {
		c[i] = fmt.Sprint(word)
	}
	return c
}

// is reports whether the command begins with the words, in any case.
func (c command) is(words ...string) bool {
	return len(c) >= len(words) && slices.EqualFunc(c[:len(words)], words, strings.EqualFold)
}

// isAny reports whether the command has one of the names.
func (c command) isAny(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return c.is(name) })
}

// withoutOnce returns the command that ONCE runs, or any other command unchanged.
func (c command) withoutOnce() command {
	if c.is("ONCE") && len(c) > 3 {
		return c[3:]
	}
	return c
}

func (c command) String() string {
	var words []string
	for _, word := range c {
		words = append(words, fmt.Sprintf("%.70s", strings.ReplaceAll(word, "\n", " ")))
	}
	return strings.Join(words, " ")
}

// call is a command, the state of the connection in which the command has run, and the reply.
type call struct {
	command
	db int
	// For EXEC, queued has the commands of the transaction, and watches has the WATCH commands before them.
	queued, watches []call
	// hasSetupAfterWatch means that AUTH or HELLO came between WATCH and this EXEC.
	hasSetupAfterWatch bool
	isRetry            bool             // An earlier call has had the same ONCE number.
	reply              transcript.Value // The reply has no kind if CLIENT REPLY has suppressed it.
	duration           time.Duration    // duration is the time that the whole pipeline of the call has taken.
}

// keyless lists the commands of the tests that need no database in a transaction.
var keyless = []string{"SELECT", "PING", "ECHO", "PUBLISH", "CLIENT", "AUTH", "HELLO", "UNWATCH"}

// parts returns the calls that use data: those of a transaction, or else the call itself.
func (c call) parts() []call {
	if !c.is("EXEC") {
		return []call{c}
	}
	return slices.DeleteFunc(slices.Concat(c.watches, c.queued), func(part call) bool {
		return part.isAny(keyless...) || part.is("ONCE") && len(part.command) == 3
	})
}

// scriptSelect matches a script's call of SELECT.
var scriptSelect = regexp.MustCompile(`(?i)call\(.select., *.?(\d+)`)

// databases returns the databases that the call needs.
func (c call) databases() []int {
	var dbs []int
	for _, part := range c.parts() {
		words := part.withoutOnce()
		var others []string
		switch {
		case words.is("SWAPDB"):
			others = words[1:]
		case words.is("MOVE"), words.is("COPY"):
			others = words[min(2, len(words)):]
		case words.isAny("EVAL", "EVAL_RO") && len(words) > 1:
			for _, match := range scriptSelect.FindAllStringSubmatch(words[1], -1) {
				others = append(others, match[1])
			}
		}
		dbs = append(dbs, part.db)
		for _, word := range others {
			if db, err := strconv.Atoi(word); err == nil {
				dbs = append(dbs, db)
			}
		}
	}
	slices.Sort(dbs)
	return slices.Compact(dbs)
}

var hashTag = regexp.MustCompile(`\{\w\}`)

// hashTags returns the hash tags that the call uses in database 0.
func (c call) hashTags() []string {
	var tags []string
	for _, part := range c.parts() {
		for _, word := range part.command {
			if tag := hashTag.FindString(word); tag != "" && part.db == 0 {
				tags = append(tags, tag)
			}
		}
	}
	slices.Sort(tags)
	return slices.Compact(tags)
}

// nests reports whether the call is a transaction or a script that contains one of the commands.
func (c call) nests(names ...string) bool {
	inScript := func(words command) bool {
		return words.isAny("EVAL", "EVAL_RO") && len(words) > 1 && slices.ContainsFunc(names, func(name string) bool {
			return strings.Contains(strings.ToUpper(words[1]), "'"+name+"'")
		})
	}
	return inScript(c.withoutOnce()) || slices.ContainsFunc(c.queued, func(part call) bool {
		return part.isAny(names...) || inScript(part.command)
	})
}

// session follows the state of a connection from its commands and their replies.
type session struct {
	db                 int
	isInMulti          bool
	queued, watches    []call
	hasSetupAfterWatch bool
	isMuted            bool // CLIENT REPLY OFF is in effect.
	skipsReply         bool // The last command was CLIENT REPLY SKIP.
}

// expectsReply reports whether the server replies to the connection's next command.
func (s *session) expectsReply(c command) bool {
	if c.is("CLIENT", "REPLY", "ON") {
		return true
	}
	return !s.isMuted && !s.skipsReply && !c.is("CLIENT", "REPLY", "OFF") && !c.is("CLIENT", "REPLY", "SKIP")
}

// describe returns the call that the connection's next command would make.
func (s *session) describe(c command) call {
	if c.is("EXEC") {
		return call{command: c, db: s.db, queued: s.queued, watches: s.watches,
			hasSetupAfterWatch: s.hasSetupAfterWatch}
	}
	result := call{command: c, db: s.db}
	for _, earlier := range s.queued {
		result.db = selectedBy(earlier.command, result.db)
	}
	return result
}

// observe takes the connection's next command with its reply, and returns the completed call.
func (s *session) observe(c command, reply transcript.Value) call {
	result := s.describe(c)
	result.reply = reply
	s.skipsReply = c.is("CLIENT", "REPLY", "SKIP")
	switch {
	case c.is("RESET"):
		*s = session{}
	case s.isInMulti && c.isAny("EXEC", "DISCARD"):
		if len(reply.Elems) > 0 {
			s.db = s.describe(cmd("PING")).db
		}
		*s = session{db: s.db}
	case s.isInMulti:
		s.queued = append(s.queued, result)
	case c.is("WATCH"): // A refused WATCH counts too, because it aborts the transaction.
		s.watches = append(s.watches, result)
	case reply.Kind == transcript.Error:
	case c.is("MULTI"):
		s.isInMulti = true
	case c.is("UNWATCH"):
		s.watches, s.hasSetupAfterWatch = nil, false
	case c.isAny("AUTH", "HELLO"):
		s.hasSetupAfterWatch = len(s.watches) > 0
	case c.is("CLIENT", "REPLY"):
		s.isMuted = c.is("CLIENT", "REPLY", "OFF")
	default:
		s.db = selectedBy(c, s.db)
	}
	return result
}

// selectedBy returns the database that is selected after a successful command.
func selectedBy(c command, db int) int {
	if !c.is("SELECT") || len(c) != 2 {
		return db
	}
	if selected, err := strconv.Atoi(c[1]); err == nil {
		return selected
	}
	return db
}
