package planner

import (
	"encoding/json"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// BranchConflict is a pair of migrations that were generated on two branches and contradict each other. drizzle-kit 1.0 refuses a folder
// with such a pair. The migrator of drizzle-orm and dbbot run both.
type BranchConflict struct {
	Migrations [2]string
	Changes    [2]string // what contradicts, for example "drop column public.orders.note"
}

func (b BranchConflict) String() string {
	describe := func(i int) string {
		return ops.PrintableName(b.Migrations[i]) + " (" + ops.PrintableName(b.Changes[i]) + ")"
	}
	return describe(0) + " and " + describe(1) + " are from two branches and contradict each other. drizzle-kit migrate refuses this folder."
}

// Advice returns the next step. isRemovable reports whether a migration has not run yet, so that its folder can be deleted.
func (b BranchConflict) Advice(isRemovable func(name string) bool) string {
	removable := slices.DeleteFunc(b.Migrations[:2:2], func(name string) bool { return !isRemovable(name) })
	switch len(removable) {
	case 2:
		return "drizzle-kit generate --fix-conflicts replaces both with a new migration."
	case 1:
		return "Delete the folder " + ops.PrintableName(removable[0]) +
			" and those that were generated after it on its branch. Then run drizzle-kit generate. " +
			"Do not use --fix-conflicts, which also deletes the other one."
	}
	return "Run drizzle-kit generate --fix-conflicts, which replaces both with a new migration. Then mark that one as applied with migrate resolve."
}

// drizzleSnapshot is what a snapshot.json of Drizzle 1.0 says about the migration beside it.
type drizzleSnapshot struct {
	migration string
	id        string
	parentIDs []string
	changes   []drizzleChange
}

// drizzleChange names the parts of the schema that one statement changes or needs.
type drizzleChange struct {
	snapshot        *drizzleSnapshot
	StatementType   string
	StatementTarget []string // the kind of the object, then its name
	Writes          []string
	SharedWrites    []string
	Reads           []string
	SQLHash         string // empty if the statement cannot run twice
}

func (d drizzleChange) String() string {
	return strings.ReplaceAll(d.StatementType, "_", " ") + " " + strings.Join(d.StatementTarget[min(1, len(d.StatementTarget)):], ".")
}

// readDrizzleSnapshot reads the beginning of a snapshot, up to the schema, which has most of its bytes. Snapshots of another format have
// no changes, so that they contradict nothing.
func (f *folderReader) readDrizzleSnapshot(migration string) (*drizzleSnapshot, error) {
	file, err := f.files.Open(path.Join(migration, "snapshot.json"))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	s := &drizzleSnapshot{migration: migration}
	decoder := json.NewDecoder(io.LimitReader(file, int64(f.limits.fileBytes)))
	_, err = decoder.Token()
	for err == nil && decoder.More() {
		var key json.Token
		key, err = decoder.Token()
		var ignored json.RawMessage
		var value any = &ignored
		switch key {
		case "id":
			value = &s.id
		case "prevIds":
			value = &s.parentIDs
		case "footprints":
			value = &s.changes
		case "ddl", "deltas":
			return s, nil
		}
		if err == nil {
			err = decoder.Decode(value)
		}
	}
	return s, err
}

// findBranchConflicts compares the migrations of each pair of branches as drizzle-kit check does: a branch must not change what the other
// one changes or needs.
func (f *folderReader) findBranchConflicts() (conflicts []BranchConflict) {
	byID, hasChild := map[string]*drizzleSnapshot{}, map[string]bool{}
	for _, m := range f.set.Migrations {
		s, err := f.readDrizzleSnapshot(m.Name)
		if err != nil { // directories that people create have none
			continue
		}
		byID[s.id] = s
		for _, id := range s.parentIDs {
			hasChild[id] = true
		}
		for i := range s.changes {
			s.changes[i].snapshot = s
		}
	}
	var branches []map[string]bool // the ids of the migrations up to the newest one of each branch
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		if !hasChild[id] {
			branches = append(branches, findDrizzleAncestors(byID, id))
		}
	}
	for i, branch := range branches {
		for _, other := range branches[:i] {
			c, found := findContradiction(changesOnlyIn(byID, branch, other), changesOnlyIn(byID, other, branch))
			if found && !slices.Contains(conflicts, c) {
				conflicts = append(conflicts, c)
			}
		}
	}
	return conflicts
}

func findDrizzleAncestors(byID map[string]*drizzleSnapshot, newest string) map[string]bool {
	ancestors := map[string]bool{}
	for queue := []string{newest}; len(queue) > 0; queue = queue[1:] {
		if s := byID[queue[0]]; s != nil && !ancestors[s.id] {
			ancestors[s.id] = true
			queue = append(queue, s.parentIDs...)
		}
	}

	return ancestors
}

func changesOnlyIn(byID map[string]*drizzleSnapshot, branch, other map[string]bool) (changes []drizzleChange) {
	for id := range branch {
		if !other[id] {
			changes = append(changes, byID[id].changes...)
		}
	}
	slices.SortStableFunc(changes, func(a, b drizzleChange) int { return strings.Compare(a.snapshot.migration, b.snapshot.migration) })
	return changes
}

func findContradiction(first, second []drizzleChange) (c BranchConflict, found bool) {
	for _, sides := range [][2][]drizzleChange{{first, second}, {second, first}} {
		touching := map[string][]drizzleChange{}
		for _, change := range sides[1] {
			for _, part := range slices.Concat(change.Writes, change.Reads) {
				touching[part] = append(touching[part], change)
			}
		}
		for _, change := range sides[0] {
			for _, part := range slices.Concat(change.Writes, change.SharedWrites) {
				for _, other := range touching[part] {
					isSame := change.SQLHash != "" && change.SQLHash == other.SQLHash && change.StatementType == other.StatementType
					if !isSame {
						return newBranchConflict(change, other), true
					}
				}
			}
		}
	}
	return c, false
}

// newBranchConflict names the older migration first.
func newBranchConflict(a, b drizzleChange) BranchConflict {
	if b.snapshot.migration < a.snapshot.migration {
		a, b = b, a
	}
	return BranchConflict{Migrations: [2]string{a.snapshot.migration, b.snapshot.migration}, Changes: [2]string{a.String(), b.String()}}
}
