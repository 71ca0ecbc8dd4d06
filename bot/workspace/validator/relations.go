package validator

import (
	"encoding/json"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// This file has the rules about several fields of one object.

// maxOptions is the largest valid number of options, and of option groups. Longer lists have an error already, so the
// rules here do not read the rest.
const maxOptions = 100

// parseRelation returns a relation by its name and arguments in blockkit.yml.
func parseRelation(text []string) fieldRelation {
	switch text[0] {
	case "order":
		return minMaxRelation(text[1], text[2])
	case "cells":
		limit, _ := strconv.Atoi(text[1]) // tests of tables prove that this is a number
		return cellTextLimitRelation(limit)
	case "exactly", "some", "most":
		return fieldCountRelation(text[0], text[1:])
	}
	return relationsByName[text[0]]
}

var relationsByName = map[string]fieldRelation{
	"offered":     validateInitialOptions,
	"numbers":     validateNumberInput,
	"table":       validateSingleTable,
	"header":      validateTableHeader,
	"rows":        validateRowWidths,
	"markdown":    validateTotalMarkdownLength,
	"file_input":  validateFileInputSurface,
	"collapsible": validateCollapsible,
	"points":      validateChartPoints,
	"submit":      validateSubmitButton,
}

// fieldCountRelation limits how many of the named fields an object has: one ("exactly"), at least one ("some"), or at
// most one ("most").
func fieldCountRelation(quantity string, names []string) fieldRelation {
	return func(b *blockKitValidator, pointer string, object map[string]any) {
		count := 0
		for _, name := range names {
			if _, ok := object[name]; ok {
				count++
			}
		}
		choices := "`" + strings.Join(names, "` or `") + "`"
		switch {
		case quantity == "exactly" && count != 1:
			b.addFault(pointer, "must define exactly one of %s", choices)
		case quantity == "some" && count == 0:
			b.addFault(pointer+"/type", "must define either %s", choices)
		case quantity == "most" && count > 1:
			b.addFault(pointer, "must define only one of %s", choices)
		}
	}
}

// validateInitialOptions requires that each initial option is identical to one of the offered options.
func validateInitialOptions(b *blockKitValidator, pointer string, element map[string]any) {
	offered := OfferedOptions(element)
	isOffered := func(option any) bool {
		return slices.ContainsFunc(offered, func(o any) bool { return reflect.DeepEqual(o, option) })
	}
	if option, ok := element["initial_option"].(map[string]any); ok && !isOffered(option) {
		b.addFault(pointer+"/initial_option", "must exactly match one of the options")
	}
	initial, _ := element["initial_options"].([]any)
	for i, option := range initial[:min(len(initial), maxOptions)] {
		if !isOffered(option) {
			b.addFault(pointer+"/initial_options/"+strconv.Itoa(i), "must exactly match one of the options")
		}
	}
}

// OfferedOptions returns the options of an element and of its option groups.
func OfferedOptions(element map[string]any) []any {
	offered, _ := element["options"].([]any)
	offered = offered[:min(len(offered), maxOptions)]
	groups, _ := element["option_groups"].([]any)
	for _, group := range groups[:min(len(groups), maxOptions)] {
		if g, ok := group.(map[string]any); ok {
			more, _ := g["options"].([]any)
			offered = append(offered[:len(offered):len(offered)], more[:min(len(more), maxOptions)]...)
		}
	}
	return offered
}

func minMaxRelation(low, high string) fieldRelation {
	return func(b *blockKitValidator, pointer string, object map[string]any) {
		lowNumber, hasLow := object[low].(json.Number)
		highNumber, hasHigh := object[high].(json.Number)
		if !hasLow || !hasHigh {
			return
		}
		lowValue, lowErr := lowNumber.Float64()
		highValue, highErr := highNumber.Float64()
		if lowErr == nil && highErr == nil && lowValue > highValue {
			b.addFault(pointer+"/"+low, "must be less than or equal to `%s`", high)
		}
	}
}

// validateNumberInput validates a number_input, whose limits are numbers in strings.
func validateNumberInput(b *blockKitValidator, pointer string, object map[string]any) {
	allowsDecimals := object["is_decimal_allowed"] == true
	values := map[string]*big.Rat{}
	for _, name := range []string{"min_value", "max_value", "initial_value"} {
		s, ok := object[name].(string)
		if !ok || len(s) > 255 { // textRule reports the length
			continue
		}
		v, ok := parseDecimal(s)
		if !ok || !allowsDecimals && !v.IsInt() {
			b.addFault(pointer+"/"+name, "must be a valid number")
			continue
		}
		values[name] = v
	}
	requireOrder := func(low, high string) {
		lowValue, highValue := values[low], values[high]
		if lowValue != nil && highValue != nil && lowValue.Cmp(highValue) > 0 {
			b.addFault(pointer+"/"+low, "must be less than or equal to `%s`", high)
		}
	}
	requireOrder("min_value", "max_value")
	requireOrder("min_value", "initial_value")
	requireOrder("initial_value", "max_value")
}

// parseDecimal parses a number such as "-1.5". It accepts no fractions with a slash, and no exponents, because a number
// with an exponent can need more memory than the machine has.
func parseDecimal(s string) (*big.Rat, bool) {
	for i, r := range s {
		isDigit := r >= '0' && r <= '9'
		isLeadingMinus := r == '-' && i == 0
		if !isDigit && !isLeadingMinus && r != '.' {
			return nil, false
		}
	}
	return new(big.Rat).SetString(s)
}

// validateSingleTable allows only one table in a message, of either kind.
func validateSingleTable(b *blockKitValidator, pointer string, _ map[string]any) {
	b.tableCount++
	if b.tableCount > 1 {
		b.addFault(pointer, "only_one_table_allowed")
	}
}

func cellTextLimitRelation(limit int) fieldRelation {
	return func(b *blockKitValidator, pointer string, object map[string]any) {
		if countJSONText(object["rows"]) > limit {
			b.addFault(pointer+"/rows", "must be less than %d characters in all cells", limit+1)
		}
	}
}

func validateTableHeader(b *blockKitValidator, pointer string, object map[string]any) {
	rows, _ := object["rows"].([]any)
	if len(rows) == 0 {
		return
	}
	header, _ := rows[0].([]any)
	for i, cell := range header {
		if c, ok := cell.(map[string]any); ok && c["type"] != "raw_text" {
			b.addFault(itemPointer(pointer+"/rows/0", i)+"/type", "header cells must be raw_text")
		}
	}
}

func validateRowWidths(b *blockKitValidator, pointer string, object map[string]any) {
	rows, _ := object["rows"].([]any)
	width := -1
	for i, row := range rows {
		cells, ok := row.([]any)
		if !ok {
			continue
		}
		if width < 0 {
			width = len(cells)
		}
		if len(cells) != width {
			b.addFault(itemPointer(pointer+"/rows", i), "must have %d cells like the first row", width)
		}
	}
}

// validateTotalMarkdownLength applies the limit of a markdown block to all markdown blocks of a payload together. The
// error appears only at the block that exceeds the limit.
func validateTotalMarkdownLength(b *blockKitValidator, pointer string, object map[string]any) {
	s, _ := object["text"].(string)
	before := b.markdownLength
	b.markdownLength += utf8.RuneCountInString(s)
	if before > 0 && before <= maxMarkdownLength && b.markdownLength > maxMarkdownLength {
		b.addFault(pointer+"/text", "all markdown blocks must be less than %d characters", maxMarkdownLength+1)
	}
}

func validateFileInputSurface(b *blockKitValidator, pointer string, object map[string]any) {
	element, _ := object["element"].(map[string]any)
	if element["type"] == "file_input" && b.surface != SurfaceModal {
		b.addFault(pointer+"/element/type", "unsupported type: file_input")
	}
}

func validateCollapsible(b *blockKitValidator, pointer string, object map[string]any) {
	if object["default_collapsed"] == true && object["is_collapsible"] != true {
		b.addFault(pointer+"/default_collapsed", "requires `is_collapsible`")
	}
	if object["has_header_divider"] == true && object["is_collapsible"] == true {
		b.addFault(pointer+"/has_header_divider", "not allowed with `is_collapsible`")
	}
}

// validateSubmitButton requires a submit button in modals with an input block.
func validateSubmitButton(b *blockKitValidator, pointer string, view map[string]any) {
	if _, ok := view["submit"]; ok {
		return
	}
	blocks, _ := view["blocks"].([]any)
	for i, block := range blocks {
		if fields, ok := block.(map[string]any); ok && fields["type"] == "input" {
			b.addFault(itemPointer(pointer+"/blocks", i)+"/input", "must define `submit` to use an `input` block in modals")
		}
	}
}
