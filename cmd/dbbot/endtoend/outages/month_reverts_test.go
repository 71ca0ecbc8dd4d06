package outages

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

// These events take the code back, and then forward again. The model is the same afterwards.

func (m monthModel) isReleased() bool       { return m.isWorking() && !m.hasPending() && !m.hasIgnoredFile }
func (m monthModel) canRevertApplied() bool { return m.isReleased() && len(m.applied) > 0 }

// revertAppliedFile expects that the revert of a harmless file goes live. Any other waits with a notice, also after
// only its file is restored.
func (m *month) revertAppliedFile() {
	last := len(m.after.applied) - 1
	file := m.after.applied[last]
	commitOlderCode := func() {
		m.commit()
		m.commits[len(m.commits)-1].files = m.after.applied[:last]
		m.tickUntil("the revert is live if it is harmless, and otherwise explained", func() bool {
			if file.kind == harmlessFile {
				return m.isHeadLive()
			}
			return m.isHeadHeldFor(file.name(), formatSpareName(file.spare))
		})
	}

	olderCode := filepath.Join(m.world.Shop.Repository, "older.js")
	programtest.WriteFile(m.t, olderCode, "// before "+file.name())
	testkit.FailOnError(m.t, os.Remove(filepath.Join(m.world.Shop.Dir, file.name()+m.tool.fileSuffix)))
	commitOlderCode()

	m.world.Shop.WriteFile(m.t, file.name()+m.tool.fileSuffix, file.sql())
	commitOlderCode()

	testkit.FailOnError(m.t, os.Remove(olderCode))
	m.commit()
}

// isHeadHeldFor reports whether a notice names the newest commit, and has all these words.
func (m *month) isHeadHeldFor(words ...string) bool {
	words = append(words, m.commits[len(m.commits)-1].build.Message)
	return slices.ContainsFunc(m.listHoldNotices(), func(notice string) bool {
		return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(notice, word) })
	})
}

// rollBackAndPromote merges a hotfix in between. Without Vercel, dbbot has no rollback.
func (m *month) rollBackAndPromote() {
	if m.gate == statusGate {
		return
	}
	if m.liveIndex == 0 {
		m.commit()
		m.tickUntil("a second release is live", m.isHeadLive)
	}

	for i := range m.commits {
		m.commits[i].acceptedDrops = nil
	}
	rollback := m.requestDeployment("deploy rollback")
	m.acceptWarnings(rollback, regexp.QuoteMeta("may use customers."), listDrops(m.after.applied))
	m.acceptWarnings(rollback, "(This code|The review of) .*", listRemovals(m.after.applied))
	m.approveRequest(rollback)
	m.waitUntilIdle()

	rolledBack := m.liveIndex
	m.liveIndex = m.findCommit(m.vercel.Live().SHA)
	m.failOnHarm(describeDifference("an older commit is live", m.liveIndex < rolledBack, true))

	m.commit()
	m.tick()
	m.failOnHarm(m.checkLiveCommit())
	m.failOnHarm(describeDifference("a hotfix has ended the rollback by itself", m.isHeadLive(), false))

	m.approveRequest(m.requestDeployment("deploy promote"))
	m.waitUntil("the promoted hotfix is live", func() bool {
		m.failOnHarm(m.checkLiveCommit())
		return m.isHeadLive()
	})
}

func (m *month) requestDeployment(command string) (request string) {
	m.createRequest(command, func() { m.typeCommand(monthEngineer, command+" web") })
	m.waitUntilIdle()
	return m.findLastRequest(command)
}

func (m *month) isHeadLive() bool { return m.liveIndex == len(m.commits)-1 }

func (m *month) tickUntil(condition string, isTrue func() bool) {
	for ticks, startedAt := 1, time.Now(); ; ticks++ {
		m.tick()
		m.waitUntilIdle()
		m.failOnHarm(m.checkLiveCommit())
		if isTrue() {
			return
		}
		if ticks >= minSettleTicks && time.Since(startedAt) > minSettleTimeout {
			m.fail("timeout while waiting until " + condition)
		}
	}
}
