package workspace

import "testing"

func TestBlocksValidateNeedsNoTokenAndPointsIntoPayload(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	const (
		valid   = `[{"type": "section", "text": {"type": "plain_text", "text": "Hello"}}]`
		invalid = `[{"type": "divider"}, {}]`
	)
	for _, tt := range []struct {
		arguments     []string
		code, pointer any
	}{
		{[]string{"blocks", valid}, nil, nil},
		{[]string{"message", `{"blocks": ` + valid + `}`}, nil, nil},
		{[]string{"view", `{"type": "home", "blocks": ` + valid + `}`}, nil, nil},
		{[]string{"blocks", invalid}, "invalid_blocks", "/1"},
		{[]string{"message", `{"blocks": ` + invalid + `}`}, "invalid_message", "/blocks/1"},
		{[]string{"view", `{"type": "home", "blocks": ` + invalid + `}`}, "invalid_view", "/blocks/1"},
		{[]string{"blocks", "["}, "invalid_arguments", nil},
		{[]string{"blocks", valid, "view", "{}"}, "invalid_arguments", nil},
		{nil, "invalid_arguments", nil},
	} {
		got := w.callAPIAs("", "blocks.validate", tt.arguments...)
		if got["ok"] != (tt.code == nil) || got["error"] != tt.code || valueAt(got, "errors", 0, "pointer") != tt.pointer {
			t.Errorf("%q: got %v, want the error %v at %v", tt.arguments, got, tt.code, tt.pointer)
		}
	}
}
