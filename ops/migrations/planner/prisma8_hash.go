package planner

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// computePrisma8Hash returns the hash that migration.json must have. The layout of the files does not affect it.
func computePrisma8Hash(metadataJSON, operationsJSON []byte) (hash string, isValid bool) {
	var metadata map[string]any
	var operations []any
	if json.Unmarshal(metadataJSON, &metadata) != nil || json.Unmarshal(operationsJSON, &operations) != nil {
		return "", false
	}

	delete(metadata, "migrationHash")
	delete(metadata, "formatVersion")
	return hashJSON([]any{hashJSON(metadata), hashJSON(operations)}), true
}

func hashJSON(value any) string { return hexSum([]byte(formatCanonicalJSON(value))) }

// formatCanonicalJSON returns what JavaScript's `JSON.stringify` writes for a value whose keys were sorted.
func formatCanonicalJSON(value any) string {
	switch value := value.(type) {
	case string:
		return `"` + jsonEscapes.Replace(value) + `"`
	case []any:
		return "[" + strings.Join(ops.Map(value, formatCanonicalJSON), ",") + "]"
	case map[string]any:
		formatMember := func(key string) string { return formatCanonicalJSON(key) + ":" + formatCanonicalJSON(value[key]) }
		keys := slices.SortedFunc(maps.Keys(value), compareJavaScriptKeys)
		return "{" + strings.Join(ops.Map(keys, formatMember), ",") + "}"
	}

	scalar, _ := json.Marshal(value) // Go writes numbers as JavaScript does
	return string(scalar)
}

// jsonEscapes leaves out the characters of HTML and the line separators of Unicode, which only Go escapes.
var jsonEscapes = func() *strings.Replacer {
	pairs := []string{`"`, `\"`, `\`, `\\`}
	for control := range rune(' ') {
		quoted, _ := json.Marshal(string(control)) // never fails for a string
		pairs = append(pairs, string(control), strings.Trim(string(quoted), `"`))
	}
	return strings.NewReplacer(pairs...)
}()

// compareJavaScriptKeys puts keys that could be indexes of an array first, as JavaScript's objects do.
func compareJavaScriptKeys(a, b string) int {
	rank := func(key string) uint64 {
		index, err := strconv.ParseUint(key, 10, 32)
		if err != nil || strconv.FormatUint(index, 10) != key {
			return 1 << 32
		}
		return index
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b))
}
