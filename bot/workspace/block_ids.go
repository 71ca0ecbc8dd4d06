package workspace

import (
	"crypto/rand"
	"encoding/json"
)

type interactiveElement struct {
	outerBlock, block, element map[string]any
}

// recordValidBlocks records blocks and their interactive elements. The blocks are already valid for some surface. The
// result is the decoded list.
func (b *blockKitValidator) recordValidBlocks(blocks json.RawMessage) (list any) {
	list, _ = decodeJSON(blocks)
	b.validateBlockList("", list)
	return list
}

// addMissingIDs adds a block_id to each block without one, and an action_id to each interactive element without one, as
// Slack does. The blocks are already valid.
func addMissingIDs(blocks json.RawMessage) json.RawMessage {
	j := newBlockKitValidator(anySurface)
	list := j.recordValidBlocks(blocks)
	hasChanged := false
	ensureID := func(object map[string]any, field string) {
		id, _ := object[field].(string)
		if id == "" {
			object[field] = randomID()
			hasChanged = true
		}
	}
	for _, block := range j.foundBlocks {
		ensureID(block, "block_id")
	}
	for _, found := range j.foundElements {
		ensureID(found.element, "action_id")
	}
	if !hasChanged {
		return blocks
	}
	return encodeJSON(list)
}

// randomID returns eight letters and digits, like the ids that Slack generates.
func randomID() string { return rand.Text()[:8] }
