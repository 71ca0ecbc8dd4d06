package outages

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// checkLiveCommit checks that the statements of the live commit work, unless a lead has accepted a warning.
func (m *month) checkLiveCommit() (harm []string) {
	for _, index := range m.deploySuccessfulCommits() {
		live := m.commits[index]
		name := "the live commit " + live.build.Message

		_, err := m.app.Exec(m.t.Context(), live.formatStatements())
		harm = slices.Concat(harm,
			describeDifference("error of "+name, err, nil),
			describeDifference("files that have not run for "+name, m.after.listLackingFiles(live), []monthFile{}),
			describeDifference(name+" has replaced a newer one", index < m.liveIndex, false),
		)
		m.liveIndex = index
	}
	return harm
}

// acceptWarnings notes the columns that a card names after a pattern, when the lead approves it.
func (m *month) acceptWarnings(request, pattern string, columns []int) {
	for _, card := range m.listCards(request) {
		for _, column := range columns {
			warning := regexp.MustCompile(pattern + formatSpareName(column) + `(\b|_key)`)
			if warning.MatchString(programtest.MessageText(card)) {
				m.acceptDrops(column)
			}
		}
	}
}

// acceptDrops excuses only the commits that exist, so a later revert must still work.
func (m *month) acceptDrops(columns ...int) {
	for i := range m.commits {
		m.commits[i].acceptedDrops = append(m.commits[i].acceptedDrops, columns...)
	}
}

// maxWatchedCommits is how many of the newest commits dbbot must keep checking.
const maxWatchedCommits = 10

var holdTitle = regexp.MustCompile(`^.*\breleases? waits? for shop`)

func (m *month) listHoldNotices() []string {
	return ops.Filter(ops.Map(m.listMessages(), programtest.MessageText), holdTitle.MatchString)
}

// checkWaitingCommits checks that every waiting commit has a current reason in Slack, and that no reason outlasts its
// commits. The newest commit contains the older ones, so its reason also counts for them.
func (m *month) checkWaitingCommits() []string {
	waiting := m.commits[m.liveIndex+1:]
	notices := m.listHoldNotices()

	switch {
	case len(notices) > min(len(waiting), 1):
		return []string{fmt.Sprintf("%d commits wait, but the channel says: %q", len(waiting), notices)}
	case len(waiting) == 0:
		return nil
	case m.after.isDown:
		return m.checkCommitsDuringOutage(waiting, notices)
	}

	head := waiting[len(waiting)-1]
	for _, commit := range waiting[max(len(waiting)-maxWatchedCommits, 0):] {
		isKnown := commit.isChecked || commit.build.SHA == head.build.SHA
		hasAppliedFiles := len(commit.files) >= len(m.after.applied)
		if isKnown && hasAppliedFiles && m.after.allowsRelease(commit) {
			return []string{commit.build.Message + " waits, although it may go live"}
		}
	}

	if len(notices) > 0 {
		return m.checkHoldNotice(notices[0], head)
	}
	isExplained := m.hasUsableCard() && len(m.after.listLackingFiles(head)) > 0
	return describeDifference("a message says why "+head.build.Message+" waits", isExplained, true)
}

// checkCommitsDuringOutage requires that a hotfix goes live, and that a notice names any other new commit.
func (m *month) checkCommitsDuringOutage(waiting []monthCommit, notices []string) []string {
	head := waiting[len(waiting)-1]
	changesFiles := func(commit monthCommit) bool {
		return commit.hasIgnoredFile || !slices.Equal(commit.files, m.commits[m.liveIndex].files)
	}
	if !slices.ContainsFunc(waiting, changesFiles) && !m.after.hasFailedRun {
		return []string{head.build.Message + " waits, although it has the files of the live commit"}
	}

	isExplained := len(notices) > 0 || len(m.listActiveAlarms()) > 0 || m.hasUsableCard()
	if head.isFromOutage {
		isExplained = len(notices) > 0 && strings.Contains(notices[0], head.build.Message)
	}
	return describeDifference("a message says why commits wait during the outage", isExplained, true)
}

// hasUsableCard relies on checkCards, which compares the cards with the pending files.
func (m *month) hasUsableCard() bool {
	cards := filterByButton(m.listCards(m.findLastRequest("migrate up")), answer.Approve)
	return len(cards) > 0 || len(m.listOpenOffers()) > 0
}

// checkHoldNotice requires the newest commit, and a cause that still exists.
func (m *month) checkHoldNotice(notice string, head monthCommit) []string {
	lacking := m.after.listLackingFiles(head)
	namesPendingFile := len(lacking) > 0 && strings.Contains(notice, lacking[0].name()) && m.namesRightRequest(notice)
	namesIgnoredFile := head.hasIgnoredFile && strings.Contains(notice, ignoredTable)

	namesCause := namesPendingFile || namesIgnoredFile
	if !namesCause || !strings.Contains(notice, head.build.Message) {
		return []string{"this is not the current reason why " + head.build.Message + " waits:\n" + notice}
	}
	return nil
}

var requestSentence = regexp.MustCompile(`Request #(\d+) ([^.]*)`)

// namesRightRequest requires the open request, or else a true end of one. Only beside an offer, it may name none.
func (m *month) namesRightRequest(notice string) bool {
	isRequested := m.after.requestedCount > 0
	sentence := requestSentence.FindStringSubmatch(notice)
	if sentence == nil {
		return !isRequested && m.hasUsableCard()
	}

	request, words := sentence[1], sentence[2]
	if isRequested {
		return request == m.findLastRequest("migrate up") && words == "waits for approval"
	}
	end := m.requestEnds[request]
	return end != "" && strings.Contains(words, end)
}
