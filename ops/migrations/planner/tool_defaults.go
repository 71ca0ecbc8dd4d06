package planner

import (
	"io/fs"
	"net/url"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
)

// folderDefaults has the optional methods of a folderFormat.
type folderDefaults struct{}

func (folderDefaults) findMarkedFile(*folderReader, string, []fs.DirEntry) string { return "" }
func (folderDefaults) ownsName(*folderReader, string, fs.DirEntry) bool           { return false }
func (folderDefaults) parseFileVersion(string) (uint64, bool)                     { return 0, false }
func (folderDefaults) extractUpSQL(content string) string                         { return content }
func (folderDefaults) formatFile(sql string, _ bool) string                       { return sql }
func (folderDefaults) findProjectTable(string) string                             { return "" }
func (folderDefaults) findAppliedName(Status, string) string                      { return "" }

func (folderDefaults) chooseTable(usual HistoryTable, setting string, _ url.Values) (HistoryTable, error) {
	if setting == "" {
		return usual, nil
	}
	return parseTableName(setting)
}

func (folderDefaults) appliedNewestFirst(v Status) []Migration {
	applied := slices.Clone(v.Applied)
	slices.Reverse(applied)

	for _, name := range v.missingWithAccepted {
		missing := Migration{Name: name}
		isOlder := func(m Migration) bool { return v.RecordedVersion(m) <= v.RecordedVersion(missing) }
		position := slices.IndexFunc(applied, isOlder)
		if position < 0 {
			position = len(applied)
		}
		applied = slices.Insert(applied, position, missing)
	}
	return applied
}

// noToolDefinition has a table that never exists.
var noToolDefinition = ToolDefinition{
	tool:          NoTool,
	HistoryTable:  HistoryTable{Schema: ownership.RecordSchema, Name: "statements"},
	folderFormat:  noFolder{},
	HistoryFormat: noHistory{},
}

type noFolder struct{ folderDefaults }

func (noFolder) readFolder(*folderReader, []fs.DirEntry) error {
	return &ops.Error{Message: "No migration tool is configured.", Hint: "Set migrations.tool in dbbot.yml."}
}

func (noFolder) newFilePath(_ []Migration, _ time.Time, name string) string { return name + ".sql" }
func (noFolder) RecordedVersion(m Migration) string                         { return m.Name }
func (noFolder) compareFolderWithHistory(*Status)                           {}
func (noFolder) appliedChecksumsForRenames(*Status) map[string]string       { return nil }
