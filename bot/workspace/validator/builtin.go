package validator

import (
	"net/url"
	"strings"
	"time"
)

// builtinRules are the rules that blockkit.yml names but cannot express, for example because they compare several
// values.
var builtinRules = map[string]rule{
	"bool": booleanRule{}, "action_id": actionIDRule{}, "block_id": blockIDRule{},
	"focus": focusOnLoadRule{}, "in_modal": modalOnlyRule{}, "blocks": viewBlocksRule{},
}

// textFormat is a format of texts, with its name for error messages.
type textFormat struct {
	name    string
	matches func(string) bool
}

// textFormats are the formats by their names in blockkit.yml.
var textFormats = map[string]*textFormat{
	"url":   {"url", isEmptyOrURL},
	"web":   {"http or https url", isWebURL},
	"https": {"https url", func(s string) bool { return isWebURL(s) && strings.HasPrefix(s, "https://") }},
	"date":  {"date (YYYY-MM-DD)", layoutMatcher(time.DateOnly)},
	"time":  {"time (HH:mm)", layoutMatcher("15:04")},
	"zone":  {"IANA time zone", isTimeZone},
}

func isEmptyOrURL(s string) bool {
	u, err := url.Parse(s)
	return s == "" || err == nil && u.Scheme != ""
}

func isTimeZone(s string) bool {
	_, err := time.LoadLocation(s)
	return err == nil
}

func isWebURL(s string) bool {
	u, err := url.Parse(s)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != ""
}

// layoutMatcher returns a function that reports whether a text has exactly the layout, without omitted zeros.
func layoutMatcher(layout string) func(string) bool {
	return func(s string) bool {
		_, err := time.Parse(layout, s)
		return err == nil && len(s) == len(layout)
	}
}

// actionIDRule requires a text of at most 255 code points that is unique in its block.
type actionIDRule struct{}

func (actionIDRule) validate(b *blockKitValidator, pointer string, value any) {
	b.validateUniqueID(b.actionIDs, "action_id", pointer, value)
}

// blockIDRule requires a text of at most 255 code points that is unique in the document.
type blockIDRule struct{}

func (blockIDRule) validate(b *blockKitValidator, pointer string, value any) {
	b.validateUniqueID(b.blockIDs, "block_id", pointer, value)
}

func (b *blockKitValidator) validateUniqueID(usedIDs map[string]bool, fieldName, pointer string, value any) {
	textRule{max: 255}.validate(b, pointer, value)
	if s, _ := value.(string); s != "" {
		if usedIDs[s] {
			b.addFault(pointer, "`%s` %q already exists", fieldName, truncateQuote(s))
		}
		usedIDs[s] = true
	}
}

// focusOnLoadRule allows the value true only once in a view.
type focusOnLoadRule struct{}

func (focusOnLoadRule) validate(b *blockKitValidator, pointer string, value any) {
	booleanRule{}.validate(b, pointer, value)
	if value != true {
		return
	}
	b.focusCount++
	if b.focusCount > 1 {
		b.addFault(pointer, "only one element can have `focus_on_load`")
	}
}

// modalOnlyRule requires a boolean, and allows the field only in modals.
type modalOnlyRule struct{}

func (modalOnlyRule) validate(b *blockKitValidator, pointer string, value any) {
	if b.surface != SurfaceModal {
		b.addFault(pointer, "only allowed in a %s", SurfaceModal)
		return
	}
	booleanRule{}.validate(b, pointer, value)
}

type viewBlocksRule struct{}

func (viewBlocksRule) validate(b *blockKitValidator, pointer string, value any) {
	if blocks, ok := value.([]any); ok && len(blocks) == 0 {
		b.addFault(pointer, "no fewer than 1 items allowed")
		return
	}
	b.validateBlockList(pointer, value)
}
