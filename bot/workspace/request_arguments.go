package workspace

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// maxCallBodyBytes is far above the size of the largest message that Slack accepts.
const maxCallBodyBytes = 4 << 20

// arguments holds the arguments of a call, which apps can send as a form, as multipart or as JSON.
type arguments struct {
	form    url.Values
	json    map[string]json.RawMessage
	raw     string // the body, for the log
	warning string // Slack's warning about the Content-Type header; empty if there is none
}

// readArguments reads a call's body and query. The result is never nil, so that a call with an error can be logged.
func readArguments(r *http.Request) (*arguments, error) {
	media, params, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	r.Body = http.MaxBytesReader(nil, r.Body, maxCallBodyBytes)
	in := &arguments{form: r.URL.Query()}
	switch media {
	case "application/json":
		if params["charset"] == "" {
			in.warning = "missing_charset"
		}
		return in, in.readJSON(r.Body)
	case "multipart/form-data":
		if err := r.ParseMultipartForm(maxCallBodyBytes); err != nil {
			return in, newBodyRefusal(err, "invalid_form_data")
		}
		defer r.MultipartForm.RemoveAll()
		in.form = r.Form
	default:
		if params["charset"] != "" && media == "application/x-www-form-urlencoded" {
			in.warning = "superfluous_charset"
		}
		if err := r.ParseForm(); err != nil {
			return in, newBodyRefusal(err, "invalid_form_data")
		}
		in.form = r.Form
	}
	in.raw = in.form.Encode()
	return in, nil
}

func (a *arguments) readJSON(body io.Reader) error {
	raw, err := io.ReadAll(body)
	if err != nil {
		return newBodyRefusal(err, "invalid_json")
	}
	a.raw = string(raw)
	if len(bytes.TrimSpace(raw)) == 0 {
		return nil
	}
	err = jsonv2.Unmarshal(raw, &a.json, jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	if err != nil {
		if json.Valid(raw) {
			return newRefusal("json_not_object")
		}
		return newRefusal("invalid_json")
	}
	return nil
}

// newBodyRefusal returns request_too_large if the body was too large, and otherwise an error with the given code.
func newBodyRefusal(err error, code string) error {
	if _, isTooLarge := errors.AsType[*http.MaxBytesError](err); isTooLarge {
		return newRefusal("request_too_large")
	}
	return newRefusal(code)
}

// text returns a string argument. It returns numbers and booleans in JSON as text.
func (a *arguments) text(name string) string {
	raw, found := a.json[name]
	if !found {
		return a.form.Get(name)
	}
	var text string
	if json.Unmarshal(raw, &text) == nil {
		return text
	}
	return string(raw)
}

func (a *arguments) has(name string) bool {
	if raw, found := a.json[name]; found {
		return string(raw) != "null"
	}
	return a.form.Has(name)
}

func (a *arguments) isTrue(name string) bool {
	text := strings.ToLower(a.text(name))
	return text == "1" || text == "true"
}

// number returns an argument between 1 and maximum. Larger values become maximum; without the argument it returns
// fallback.
func (a *arguments) number(name string, fallback, maximum int) int {
	if !a.has(name) || a.text(name) == "" {
		return fallback
	}
	n, err := strconv.Atoi(a.text(name))
	refuseIf(err != nil || n < 1, "invalid_limit")
	return min(n, maximum)
}

// rawJSON returns a structured argument, or nil if the argument is absent or empty. JSON bodies contain it as JSON or
// as a string with JSON; forms always contain a string.
func (a *arguments) rawJSON(name string) json.RawMessage {
	raw := a.json[name]
	if raw == nil || raw[0] == '"' {
		raw = json.RawMessage(strings.TrimSpace(a.text(name)))
	}
	if len(raw) == 0 || string(raw) == "null" {
		return nil
	}
	refuseIf(!json.Valid(raw), "invalid_"+name+"_format")
	return raw
}

// list returns an argument that is a comma-separated string or a JSON array.
func (a *arguments) list(name string) []string {
	var out []string
	if json.Unmarshal(a.json[name], &out) == nil && out != nil {
		return out
	}
	for item := range strings.SplitSeq(a.text(name), ",") {
		if item = strings.TrimSpace(item); item != "" {
			out = append(out, item)
		}
	}
	return out
}

type fields map[string]any

// encodeJSON panics if data cannot be encoded. The workspace encodes only plain data, so an error is a mistake in its
// code.
func encodeJSON(data any) json.RawMessage {
	raw, err := json.Marshal(data)
	if err != nil {
		panic(fmt.Sprintf("workspace: a %T is not JSON: %v", data, err))
	}
	return raw
}
