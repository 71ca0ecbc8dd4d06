package validator

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"unicode/utf8"
)

// This file interprets the rules of blockkit.yml. A rule validates one decoded JSON value. It reports each error with
// its JSON pointer, in Slack's words from response_metadata.messages.

// maxFaults limits the errors that are reported for one document, which could have thousands, for example in a large
// table.
const maxFaults = 50

// maxQuotedLength limits quotations from the document in an error, in code points. A type name in a document can be
// megabytes long.
const maxQuotedLength = 80

// rule validates one value. pointer is the JSON pointer of the value.
type rule interface {
	validate(b *blockKitValidator, pointer string, value any)
}

// blockKitValidator collects the errors, blocks and elements of one document.
type blockKitValidator struct {
	surface        Surface
	faults         []string
	blockIDs       map[string]bool
	tableCount     int
	focusCount     int // elements with focus_on_load
	markdownLength int // code points in all markdown blocks together

	currentBlock
	foundBlocks   []map[string]any
	foundElements []Element
}

type currentBlock struct {
	outerBlock, block map[string]any // outerBlock is the top-level block that contains block
	actionIDs         map[string]bool
}

func newBlockKitValidator(surface Surface) *blockKitValidator {
	return &blockKitValidator{surface: surface, blockIDs: map[string]bool{}}
}

func (b *blockKitValidator) addFault(pointer, format string, args ...any) {
	if len(b.faults) < maxFaults {
		b.faults = append(b.faults, "[ERROR] "+fmt.Sprintf(format, args...)+" [json-pointer:"+pointer+"]")
	}
}

// textRule requires a string of min to max code points, and a format if format is not nil.
type textRule struct {
	min, max int
	format   *textFormat
}

func (t textRule) validate(b *blockKitValidator, pointer string, value any) {
	s, ok := value.(string)
	if !ok {
		b.addFault(pointer, "must provide a string")
		return
	}
	switch n := utf8.RuneCountInString(s); {
	case n < t.min:
		b.addFault(pointer, "must be more than %d characters", t.min-1)
	case n > t.max:
		b.addFault(pointer, "must be less than %d characters", t.max+1)
	case t.format != nil && !t.format.matches(s):
		b.addFault(pointer, "must be a valid %s", t.format.name)
	}
}

// numberRule requires a number from min to max. whole forbids fractions, and positive forbids zero and negative
// numbers.
type numberRule struct {
	min, max                      float64
	mustBeInteger, mustBePositive bool
}

func (n numberRule) validate(b *blockKitValidator, pointer string, value any) {
	raw, ok := value.(json.Number)
	if !ok {
		b.addFault(pointer, "must provide a number")
		return
	}
	v, err := raw.Float64()
	switch {
	case err != nil:
		b.addFault(pointer, "must provide a number")
	case n.mustBeInteger && v != float64(int64(v)):
		b.addFault(pointer, "must be an integer")
	case n.mustBePositive && v <= 0:
		b.addFault(pointer, "must be greater than 0")
	case v < n.min:
		b.addFault(pointer, "must be greater than or equal to %s", formatNumber(n.min))
	case v > n.max:
		b.addFault(pointer, "must be less than or equal to %s", formatNumber(n.max))
	}
}

func formatNumber(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }

type booleanRule struct{}

func (booleanRule) validate(b *blockKitValidator, pointer string, value any) {
	if _, ok := value.(bool); !ok {
		b.addFault(pointer, "must provide a boolean")
	}
}

type enumRule []string

func (e enumRule) validate(b *blockKitValidator, pointer string, value any) {
	s, ok := value.(string)
	if !ok {
		b.addFault(pointer, "must provide a string")
	} else if !slices.Contains(e, s) {
		b.addFault(pointer, "must be a valid enum value")
	}
}

type listRule struct {
	min, max int
	itemRule rule
}

func (l listRule) validate(b *blockKitValidator, pointer string, value any) {
	items, ok := value.([]any)
	if !ok {
		b.addFault(pointer, "must provide an array")
		return
	}
	if len(items) < l.min {
		b.addFault(pointer, "no fewer than %d items allowed", l.min)
	}
	if len(items) > l.max {
		b.addFault(pointer, "no more than %d items allowed", l.max)
		items = items[:l.max] // the error about the length is enough for the rest
	}
	for i, item := range items {
		l.itemRule.validate(b, pointer+"/"+strconv.Itoa(i), item)
	}
}

// objectRule requires an object with exactly these fields. The field type is always allowed.
type objectRule struct {
	onlySurface    Surface // the only surface that allows the block; empty means all surfaces
	requiredFields []string
	fieldRules     map[string]rule
	relations      []fieldRelation // rules about several fields together
}

// fieldRelation validates several fields of an object together. Their values can have any type, because fieldRules
// reports wrong types.
type fieldRelation func(b *blockKitValidator, pointer string, object map[string]any)

func (o objectRule) validate(b *blockKitValidator, pointer string, value any) {
	object, ok := value.(map[string]any)
	if !ok {
		b.addFault(pointer, "must provide an object")
		return
	}
	for _, name := range o.requiredFields {
		if _, ok := object[name]; !ok {
			b.addFault(pointer, "missing required field: %s", name)
		}
	}
	names := slices.AppendSeq(make([]string, 0, len(object)), maps.Keys(object))
	slices.Sort(names)
	for _, name := range names {
		if r, ok := o.fieldRules[name]; ok {
			r.validate(b, pointer+"/"+name, object[name])
		} else if name != "type" {
			b.addFault(pointer, "invalid additional property: %s", truncateQuote(name))
		}
	}
	for _, relation := range o.relations {
		relation(b, pointer, object)
	}
}

// typedObjectRule requires an object whose field type selects its rule. If allowedTypes is not nil, it allows only
// these types.
type typedObjectRule struct {
	rulesByType  map[string]objectRule
	allowedTypes []string
	isBlock      bool // blocks are recorded in foundBlocks and have their own set of action ids
}

func (t typedObjectRule) validate(b *blockKitValidator, pointer string, value any) {
	object, ok := value.(map[string]any)
	if !ok {
		b.addFault(pointer, "must provide an object")
		return
	}
	raw, given := object["type"]
	if !given {
		b.addFault(pointer, "missing required field: type")
		return
	}
	name, ok := raw.(string)
	if !ok {
		b.addFault(pointer+"/type", "must provide a string")
		return
	}
	s, isKnown := t.rulesByType[name]
	isWrongSurface := s.onlySurface != "" && s.onlySurface != b.surface && b.surface != anySurface
	isForbidden := t.allowedTypes != nil && !slices.Contains(t.allowedTypes, name)
	if !isKnown || isWrongSurface || isForbidden {
		b.addFault(pointer+"/type", "unsupported type: %s", truncateQuote(name))
		return
	}
	if t.isBlock {
		outer := b.currentBlock
		defer func() { b.currentBlock = outer }()
		b.block, b.actionIDs = object, map[string]bool{}
		if b.outerBlock == nil {
			b.outerBlock = object
		}
		b.foundBlocks = append(b.foundBlocks, object)
	} else if s.fieldRules["action_id"] != nil {
		b.foundElements = append(b.foundElements, Element{b.outerBlock, b.block, object})
	}
	s.validate(b, pointer, object)
}

func truncateQuote(s string) string {
	if utf8.RuneCountInString(s) <= maxQuotedLength {
		return s
	}
	return string([]rune(s)[:maxQuotedLength]) + "…"
}
