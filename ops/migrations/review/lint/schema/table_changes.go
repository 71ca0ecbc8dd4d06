package schema

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// tableVersion is a table at one moment, or its absence.
type tableVersion struct {
	table  Table
	exists bool
}

// setTable adds or replaces a table. Only setTable and deleteTable may change Tables.
func (s *State) setTable(key string, t Table) {
	s.saveTableBeforePlan(key)
	s.Tables[key] = t
	s.recordMentions(key, t)
}

func (s *State) deleteTable(key string) {
	s.saveTableBeforePlan(key)
	delete(s.Tables, key)
}

// updateTable changes the facts about a table, if it exists.
func (s *State) updateTable(key string, change func(*Table)) {
	if t, found := s.Tables[key]; found {
		change(&t)
		s.setTable(key, t)
	}
}

func (s *State) saveTableBeforePlan(key string) {
	if _, isSaved := s.changedTables[key]; !isSaved {
		t, exists := s.Tables[key]
		s.changedTables[key] = tableVersion{t, exists}
	}
}

func (s *State) TableBeforePlan(key string) (t Table, existed bool) {
	if before, isChanged := s.changedTables[key]; isChanged {
		return before.table, before.exists
	}
	t, existed = s.Tables[key]
	return t, existed
}

// recordMentions adds the indexes, partitions, parent and referenced tables of a table to Facts.mentionedBy.
func (s *State) recordMentions(key string, t Table) {
	schema, _ := SplitKey(key)
	indexes := ops.Map(t.Indexes, func(i Index) string { return RelationKey(schema, i.Name) })
	referenced := ops.Map(t.Constraints, func(c Constraint) string { return c.ReferencedTable })
	for _, mentioned := range slices.Concat(indexes, referenced, t.Partitions, []string{t.Parent}) {
		if mentioned != "" {
			addToSet(s.mentionedBy, mentioned, key)
		}
	}
}
