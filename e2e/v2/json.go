package main

// This JSON parser preserves field order and the exact text of strings and numbers.

import (
	"encoding/json"
	"strings"
)

type value struct {
	name  string // the field name, if the parent is an object
	text  string // a quoted string, a number, a literal, "{" or "["
	items []*value
}

// parse returns nil unless text is JSON without white space. `rest` is the trailing text, usually a newline.
func parse(text string) (v *value, rest string) {
	trimmed := strings.TrimRight(text, "\n")
	if !strings.HasPrefix(text, "{") || !json.Valid([]byte(trimmed)) {
		return nil, text
	}
	return parseValue(text)
}

func parseValue(text string) (*value, string) {
	switch text[0] {
	case '{', '[':
		return parseItems(text)
	case '"':
		end := 1
		for ; text[end] != '"'; end++ {
			if text[end] == '\\' {
				end++
			}
		}
		return &value{text: text[:end+1]}, text[end+1:]
	case ' ', '\n', '\t', '\r':
		return nil, text
	}
	end := strings.IndexAny(text, ",]}")
	return &value{text: text[:end]}, text[end:]
}

func parseItems(text string) (*value, string) {
	v := &value{text: text[:1]}
	for text = text[1:]; text[0] != '}' && text[0] != ']'; text = strings.TrimPrefix(text, ",") {
		var name, item *value
		if v.text == "{" {
			if name, text = parseValue(text); name == nil || text[0] != ':' {
				return nil, text
			}
			text = text[1:]
		}
		if item, text = parseValue(text); item == nil {
			return nil, text
		}
		if name != nil {
			item.name = name.text[1 : len(name.text)-1]
		}
		v.items = append(v.items, item)
	}
	return v, text[1:]
}

// field looks up a path in nested objects. It returns an empty value if the path does not exist.
func (v *value) field(names ...string) *value {
	if len(names) == 0 {
		return v
	}
	if v != nil {
		for _, item := range v.items {
			if item.name == names[0] {
				return item.field(names[1:]...)
			}
		}
	}
	return &value{}
}

func (v *value) unquoted() (text string) {
	json.Unmarshal([]byte(v.text), &text)
	return text
}

// each visits v and its descendants in post-order.
func (v *value) each(visit func(*value)) {
	for _, item := range v.items {
		item.each(visit)
	}
	visit(v)
}

func (v *value) String() string { return string(v.appendTo(nil)) }

func (v *value) appendTo(out []byte) []byte {
	out = append(out, v.text...)
	for i, item := range v.items {
		if i > 0 {
			out = append(out, ',')
		}
		if v.text == "{" {
			out = append(append(append(out, '"'), item.name...), `":`...)
		}
		out = item.appendTo(out)
	}
	switch v.text {
	case "{":
		return append(out, '}')
	case "[":
		return append(out, ']')
	}
	return out
}
