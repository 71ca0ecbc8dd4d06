package outages

import (
	"cmp"
	"slices"

	"pgregory.net/rapid"
)

// monthModel is what the team knows. It never reads dbbot, so a seed has the same events on every machine.
type monthModel struct {
	applied, pending []monthFile
	requestedCount   int // the open request has this many of the first pending files
	mergeCount       int
	lossyCount       int
	removalCount     int
	deferred         []monthFile // they may have run since
	isCardDeferrable bool        // only the drops of the last request held its commit
	hasFailedRun     bool        // the last request that ran has not succeeded
	hasIgnoredFile   bool
	requestEnd       string // of the last request for migrations, such as "expired"; empty if open or replaced

	lead, formerLead string
	hasBackupRequest bool
	lacksBackup      bool // a due backup could not be taken yet
	hasHandEdit      bool // since the last migration
	hasOlderEdit     bool // dbbot may still report it, because no request has succeeded since
	hasBaseline      bool // the last migration ended a successful request, which records the schema
	isDown           bool
	instanceCount    int
}

var initialModel = monthModel{lead: "U0LEE", instanceCount: 1}

// monthEvent is a transition of the state machine.
type monthEvent struct {
	name       string
	weight     int                         // its share among the possible events
	isPossible func(monthModel) bool       // nil means always
	apply      func(*monthModel, *rapid.T) // nil if nothing may change
	play       func(*month)
}

const (
	approveEvent        = "approve"
	dueBackupEvent      = "a backup is due"
	harmlessEvent       = "merge a harmless file"
	lossyEvent          = "merge a lossy file"
	removalEvent        = "merge the removal of a key, a default or a column of a view"
	moveEvent           = "move the folder"
	toolEvent           = "migrate with the tool"
	failingEvent        = "merge a failing file"
	correctEvent        = "correct a file"
	revertEvent         = "revert a file"
	buttonEvent         = "request by button"
	commandEvent        = "request by command"
	rejectEvent         = "reject"
	expiryEvent         = "ignore the request"
	restartEvent        = "restart"
	killEvent           = "kill"
	outageEvent         = "an outage begins"
	hotfixEvent         = "merge a hotfix"
	ignoredEvent        = "merge an ignored file"
	revertIgnoredEvent  = "revert the ignored file"
	revertAppliedEvent  = "revert an applied file, and restore it"
	rollbackEvent       = "roll back, and promote a hotfix"
	deferCardEvent      = "press Run after release"
	outageEndEvent      = "the outage ends"
	deletionEvent       = "rows are deleted"
	secondInstanceEvent = "a second instance starts"
)

var monthEvents = []monthEvent{
	{dueBackupEvent, 3, monthModel.hasDueBackups, (*monthModel).takeDueBackup, (*month).makeBackupDue},
	{"request a backup", 2, monthModel.canRequestBackup, (*monthModel).requestBackup, (*month).requestBackup},
	{"approve the backup", 1, monthModel.canApproveBackup, (*monthModel).takeDueBackup, (*month).approveBackup},
	{"kill during a backup", 1, monthModel.isWorking, (*monthModel).interruptBackup, (*month).killDuringBackup},
	{"the backup's retry is due", 20, monthModel.awaitsRetry, (*monthModel).takeDueBackup, (*month).makeRetryDue},
	{deletionEvent, 4, monthModel.isWorking, nil, (*month).loseAndRestoreRows},

	{harmlessEvent, 6, monthModel.canMerge, mergeFile(harmlessFile), (*month).commitFiles},
	{lossyEvent, 3, monthModel.canMergeLossy, mergeFile(lossyFile), (*month).commitFiles},
	{removalEvent, 4, monthModel.canMergeRemoval, (*monthModel).mergeRemoval, (*month).commitFiles},
	{failingEvent, 2, monthModel.canMerge, mergeFile(failingFile), (*month).commitFiles},
	{correctEvent, 3, monthModel.hasPending, (*monthModel).correctFile, (*month).commitFiles},
	{revertEvent, 2, monthModel.hasPending, (*monthModel).revertFile, (*month).commitFiles},
	{hotfixEvent, 7, nil, nil, (*month).commit},
	{ignoredEvent, 1, monthModel.canMergeIgnoredFile, (*monthModel).toggleIgnoredFile, (*month).commitFiles},
	{revertIgnoredEvent, 10, monthModel.canRevertIgnoredFile, (*monthModel).toggleIgnoredFile, (*month).commitFiles},
	{"defer the drops", 20, monthModel.canDefer, (*monthModel).deferDrops, (*month).deferDrops},
	{deferCardEvent, 20, monthModel.canDeferCard, (*monthModel).deferCard, (*month).deferCard},
	{revertAppliedEvent, 8, monthModel.canRevertApplied, nil, (*month).revertAppliedFile},
	{moveEvent, 2, monthModel.isReleased, nil, (*month).moveFolder},
	{rollbackEvent, 4, monthModel.isReleased, nil, (*month).rollBackAndPromote},

	{buttonEvent, 14, monthModel.canPressRequest, (*monthModel).request, (*month).requestByButton},
	{commandEvent, 4, monthModel.canRequest, (*monthModel).request, (*month).requestByCommand},
	{approveEvent, 12, monthModel.canDecide, (*monthModel).runRequest, (*month).approveMigrations},
	{rejectEvent, 5, monthModel.canDecide, endRequest("rejected"), (*month).rejectMigrations},
	{expiryEvent, 5, monthModel.canDecide, endRequest("expired"), (*month).expireRequest},
	{"kill after the first file", 2, monthModel.canRunFirstFile, (*monthModel).runFirstFile, (*month).killDuringMigration},

	{toolEvent, 2, monthModel.canUseTool, (*monthModel).runTool, (*month).migrateWithTool},
	{"edit the schema by hand", 2, monthModel.isWorking, (*monthModel).editSchema, (*month).editSchema},
	{"a new password", 2, monthModel.isWorking, nil, (*month).changePassword},
	{"another lead", 2, nil, (*monthModel).replaceLead, (*month).replaceLead},
	{restartEvent, 1, nil, nil, (*month).restart},
	{killEvent, 1, nil, nil, (*month).killAndStart},
	{secondInstanceEvent, 3, hasInstances(1), setInstances(2), (*month).startMissingInstances},
	{"the older instance stops", 3, hasInstances(2), setInstances(1), (*month).stopOlderInstance},
	{outageEvent, 2, monthModel.isWorking, (*monthModel).beginOutage, (*month).beginOutage},
	{outageEndEvent, 16, func(m monthModel) bool { return m.isDown }, (*monthModel).endOutage, (*month).endOutage},
}

const maxPendingFiles = 3

func (m monthModel) isWorking() bool        { return !m.isDown && !m.lacksBackup }
func (m monthModel) hasDueBackups() bool    { return !m.lacksBackup }
func (m monthModel) awaitsRetry() bool      { return m.lacksBackup && !m.isDown }
func (m monthModel) canRequestBackup() bool { return m.isWorking() && !m.hasBackupRequest }
func (m monthModel) canApproveBackup() bool { return m.isWorking() && m.hasBackupRequest }
func (m monthModel) hasPending() bool       { return len(m.pending) > 0 }
func (m monthModel) canMerge() bool         { return len(m.pending) < maxPendingFiles }

func (m monthModel) canMergeLossy() bool { return m.canMerge() && m.lossyCount < spareColumnCount }

func (m monthModel) canRequest() bool      { return m.isWorking() && len(m.pending) > m.requestedCount }
func (m monthModel) canPressRequest() bool { return m.canRequest() && m.requestedCount == 0 }
func (m monthModel) canDecide() bool       { return m.isWorking() && m.requestedCount > 0 }
func (m monthModel) canUseTool() bool      { return m.isWorking() && m.countRunnable() > 0 }
func (m monthModel) canRunFirstFile() bool { return m.canDecide() && m.countRunnable() > 0 }

// countRunnable counts the pending files before the first one that fails.
func (m monthModel) countRunnable() int {
	if i := slices.IndexFunc(m.pending, func(f monthFile) bool { return f.kind == failingFile }); i >= 0 {
		return i
	}
	return len(m.pending)
}

func mergeFile(kind fileKind) func(*monthModel, *rapid.T) {
	return func(m *monthModel, _ *rapid.T) {
		m.pending = append(m.pending, monthFile{number: m.mergeCount + 1, kind: kind, spare: m.lossyCount})
		m.mergeCount++
		if kind == lossyFile {
			m.lossyCount++
		}
	}
}

func (m *monthModel) correctFile(t *rapid.T) {
	file := &m.pending[m.drawFileToChange(t)]
	file.kind = harmlessFile
	file.revision++
}

func (m *monthModel) revertFile(t *rapid.T) {
	i := m.drawFileToChange(t)
	m.pending = slices.Delete(m.pending, i, i+1)
}

// drawFileToChange prefers a failing file, and ends a request that has the file.
func (m *monthModel) drawFileToChange(t *rapid.T) int {
	i := m.countRunnable()
	if i == len(m.pending) {
		i = rapid.IntRange(0, i-1).Draw(t, "file")
	}

	if i < m.requestedCount {
		m.requestedCount = 0
	}
	return i
}

func hasInstances(count int) func(monthModel) bool {
	return func(m monthModel) bool { return m.instanceCount == count }
}

func setInstances(count int) func(*monthModel, *rapid.T) {
	return func(m *monthModel, _ *rapid.T) { m.instanceCount = count }
}

func (m *monthModel) request(*rapid.T) {
	m.requestedCount = len(m.pending)
	m.requestEnd = ""
	m.isCardDeferrable = m.isHeldOnlyByDrops()
}

func endRequest(state string) func(*monthModel, *rapid.T) {
	return func(m *monthModel, _ *rapid.T) {
		m.requestedCount = 0
		m.requestEnd = state
	}
}

func (m *monthModel) runFirstFile(*rapid.T) {
	m.runFiles(1)
	m.requestEnd = "interrupted"
	m.hasFailedRun = true
}

func (m *monthModel) runTool(*rapid.T)    { m.runFiles(len(m.pending)) }
func (m *monthModel) editSchema(*rapid.T) { m.hasHandEdit = true }

func (m *monthModel) runRequest(*rapid.T) {
	succeeds := m.requestedCount <= m.countRunnable()
	m.runFiles(m.requestedCount)
	m.requestEnd = "failed"
	m.hasFailedRun = !succeeds
	if succeeds {
		m.requestEnd = "succeeded"
		m.hasOlderEdit, m.hasBaseline = false, true
	}
}

func (m *monthModel) runFiles(limit int) {
	count := min(limit, m.countRunnable())
	m.applied, m.pending = slices.Concat(m.applied, m.pending[:count]), m.pending[count:]
	m.requestedCount = 0
	if count > 0 {
		m.hasOlderEdit = m.hasOlderEdit || m.hasHandEdit
		m.hasHandEdit, m.hasBaseline = false, false
	}
}

func (m *monthModel) requestBackup(*rapid.T)   { m.hasBackupRequest = true }
func (m *monthModel) takeDueBackup(*rapid.T)   { m.hasBackupRequest, m.lacksBackup = false, m.isDown }
func (m *monthModel) interruptBackup(*rapid.T) { m.hasBackupRequest, m.lacksBackup = false, true }
func (m *monthModel) beginOutage(*rapid.T)     { m.isDown = true }
func (m *monthModel) endOutage(*rapid.T)       { m.isDown, m.lacksBackup = false, false }

func (m *monthModel) replaceLead(*rapid.T) {
	m.lead, m.formerLead = cmp.Or(m.formerLead, "U0MIA"), m.lead
}
