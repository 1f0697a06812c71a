package query

import (
	"errors"
	"fmt"
	"math"
	"strconv"
)

// attributes parses the list "{$name: value; ...}" that follows "=>", and applies the attributes to n if n is not nil.
func (p *parser) attributes(n *Node) {
	p.expect(tokOpenBrace)
	var list [][2]string
	for {
		if p.token.kind == tokParam {
			name := p.advance().text
			p.expect(tokColon)
			t := p.term()
			if _, ok := p.Params[t.text]; t.isParam && !ok {
				p.fail(fmt.Errorf("No such parameter `%s`", t.text))
			}
			list = append(list, [2]string{name, p.value(t)})
		}
		if !p.accept(tokSemicolon) {
			break
		}
	}
	p.expect(tokCloseBrace)
	for _, a := range list {
		if n != nil && p.err == nil {
			if err := n.setAttribute(a[0], a[1]); err != nil {
				p.fail(err)
			}
		}
	}
}

// setAttribute applies one "$name: value" attribute to n. An empty value is always invalid.
func (n *Node) setAttribute(name, value string) error {
	ok := value != ""
	switch lower := Lower(name); {
	case !ok:
	case lower == "weight":
		n.Weight, ok = ParseNumber(value)
		ok = ok && n.Weight >= 0
	case lower == "slop":
		slop, err := strconv.ParseInt(value, 10, 64)
		n.Slop, ok = int(min(slop, math.MaxInt32)), err == nil && slop >= -1
	case lower == "inorder":
		n.InOrder, ok = parseBool(value)
		n.HasInOrder = true
	case lower == "phonetic":
		var isPhonetic bool
		if isPhonetic, ok = parseBool(value); isPhonetic {
			return errors.New("field does not support phonetics")
		}
	case n.Kind == Vector:
		return n.setVectorAttribute(name, value)
	default:
		return fmt.Errorf("Invalid attribute %s", name)
	}

	if !ok {
		return fmt.Errorf("Invalid value (%s) for `%s`", value, name)
	}
	return nil
}

func (n *Node) setVectorAttribute(name, value string) error {
	v := n.Nearest
	switch Lower(name) {
	case "yield_distance_as":
		// A KNN clause begins with a default name, which may be replaced.
		if v.As != "" && (n.Field == nil || v.As != distanceName(n.Field)) {
			return fmt.Errorf("Distance field was specified twice for vector query: %s and %s", v.As, value)
		}
		v.As = value
	case "shard_k_ratio":
		if ratio, ok := ParseNumber(value); !ok || ratio <= 0 || ratio > 1 {
			return fmt.Errorf("Invalid shard k ratio value '%s'", value)
		}
	case "ef_runtime", "epsilon", "hybrid_policy", "batch_size", "rerank",
		"search_window_size", "search_buffer_capacity", "use_search_history":
		v.Options = append(v.Options, [2]string{name, value})
	default:
		return fmt.Errorf("Invalid attribute %s", name)
	}
	return nil
}

func distanceName(f *Field) string { return "__" + f.Name + "_score" }

func parseBool(s string) (value, ok bool) {
	value = s == "1" || isKeyword(s, "true")
	return value, value || s == "0" || isKeyword(s, "false")
}

// nearest reads "[KNN k @field $vector name value ... AS name]", and attributes behind it.
func (p *parser) nearest() *Node {
	n, v := newNode(Vector), new(Nearest)
	n.Nearest = v
	p.expect(tokOpenBracket)
	command := p.plainTerm()
	if p.token.kind != tokSize && p.token.kind != tokParam {
		p.unexpected()
	}

	k := p.advance()
	t := p.expect(tokField)
	n.Field = p.field(&t)
	v.blobParam = p.expect(tokParam).text

	if p.isOfKind(n.Field, t, VectorField) {
		v.As = distanceName(n.Field)
	}
	if !isKeyword(command.text, "knn") {
		p.failAt(command, "Syntax error: Expecting Vector Similarity command")
	}

	v.Blob = p.param(v.blobParam)
	text := p.value(k)
	var err error
	if v.K, err = strconv.ParseInt(text, 10, 64); k.isParam && (err != nil || v.K < 0) {
		p.failValue("Invalid numeric value (%s) for parameter `%s`", text, k.text)
	}

	for p.isAtTerm() && p.token.kind != tokAs {
		name := p.plainTerm().text
		v.Options = append(v.Options, [2]string{name, p.value(p.term())})
	}
	if p.accept(tokAs) {
		v.As = p.value(p.term())
	}

	p.expect(tokCloseBracket)
	if p.accept(tokArrow) {
		p.attributes(n)
	}
	return n
}
