package outages

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/emulator"

	"pgregory.net/rapid"
)

// monthCommit is a version of the application. What it needs follows from the model alone.
type monthCommit struct {
	build          emulator.Build
	files          []monthFile
	hasIgnoredFile bool
	isChecked      bool // dbbot has had the time to compare it with the database
	isFromOutage   bool
	acceptedDrops  []int // spare objects that it uses, and that people have changed at their own risk
}

// ignoredTable is also the name of the file that would create it, if that name had a version.
const ignoredTable = "forgotten_version"

// formatStatements uses the tables of the commit's files, and each spare object that they do not change.
func (mc monthCommit) formatStatements() string {
	var inserts string
	for _, file := range mc.files {
		if file.kind == harmlessFile {
			inserts += fmt.Sprintf("INSERT INTO %s DEFAULT VALUES;", file)
		}
	}
	if mc.hasIgnoredFile {
		inserts += "INSERT INTO " + ignoredTable + " DEFAULT VALUES;"
	}
	for _, spare := range listSpareRelations(slices.Concat(mc.acceptedDrops, listRemovals(mc.files))) {
		inserts += findRemoval(spare).useSQL
	}

	columns := "name"
	for _, column := range listSpareColumns(slices.Concat(mc.acceptedDrops, listDrops(mc.files))) {
		columns += ", " + column
	}
	return "SELECT " + columns + " FROM customers WHERE id = 1;" + inserts
}

// listLackingFiles returns the files of a commit that have not run in this form, and were not deferred.
func (m monthModel) listLackingFiles(commit monthCommit) []monthFile {
	lacking := ops.Filter(commit.files, func(file monthFile) bool { return !slices.Contains(m.applied, file) })
	for len(lacking) > 0 && slices.Contains(m.deferred, lacking[len(lacking)-1]) {
		lacking = lacking[:len(lacking)-1]
	}
	return lacking
}

func (m monthModel) allowsRelease(commit monthCommit) bool {
	return len(m.listLackingFiles(commit)) == 0 && !commit.hasIgnoredFile
}

func (m monthModel) describeHead() monthCommit {
	return monthCommit{
		files: slices.Concat(m.applied, m.pending), hasIgnoredFile: m.hasIgnoredFile, isFromOutage: m.isDown,
	}
}

func (m monthModel) holdsHead() bool            { return !m.allowsRelease(m.describeHead()) }
func (m monthModel) canMergeIgnoredFile() bool  { return !m.hasIgnoredFile }
func (m monthModel) canRevertIgnoredFile() bool { return m.hasIgnoredFile }

func (m monthModel) isHeldOnlyByDrops() bool {
	return m.holdsHead() && len(listDrops(m.pending)) == len(m.pending) && !m.hasIgnoredFile
}

func (m monthModel) canDefer() bool     { return m.canPressRequest() && m.isHeldOnlyByDrops() }
func (m monthModel) canDeferCard() bool { return m.canDecide() && m.isCardDeferrable }

func (m *monthModel) deferCard(*rapid.T) {
	m.deferred = slices.Concat(m.deferred, m.pending[:m.requestedCount])
	m.requestedCount = 0
	m.requestEnd = "cancelled"
}

func (m *monthModel) deferDrops(*rapid.T) {
	m.deferred = slices.Concat(m.deferred, m.pending)
	m.requestEnd = "cancelled"
}

func (m *monthModel) toggleIgnoredFile(*rapid.T) { m.hasIgnoredFile = !m.hasIgnoredFile }
