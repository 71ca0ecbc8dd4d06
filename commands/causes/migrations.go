package causes

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/backends"
)

// minForgottenAge is how long Prisma waits for its lock. A running migration does not pause for so long.
const minForgottenAge = ops.Duration(10 * time.Second)

func (i inquiry) judgeMigrationLock() evidence {
	pid := i.catalogue.MigrationLockPID
	if pid == 0 {
		return newEvidence(excluded, "The lock is free now.")
	}

	held := newEvidence(provesCause, "The server is reachable. Session %d holds the lock.", pid)
	held.title = "Another session holds Prisma's migration lock"

	sessions := i.Facts.Sessions.Value.Longest
	index := slices.IndexFunc(sessions, func(s postgres.BusySession) bool { return s.PID == pid })
	if index < 0 || sessions[index].State == "" {
		return held
	}

	holder := sessions[index].Session
	held.text = answer.Textf("The server is reachable. %s holds the lock, and %v. Each %v waits 10 s for it, then fails with P1002.",
		formatSession(holder), describeState(holder), answer.LiteralSpan("prisma migrate deploy"))
	if holder.State != "idle" {
		held.fix = answer.PlainText("It may be migrating. Wait until it has finished, then try again.")
		return held
	}

	advice := "It may be migrating. If it stays idle, type"
	if holder.StateAge >= minForgottenAge {
		held.title = "A forgotten session holds Prisma's migration lock"
		advice = "To end the session, type"
	}

	typed := answer.LiteralSpan(databases.FormatSignalCommand(backends.TerminateSession, i.target(), pid))
	held.fix = answer.Textf("%s %v. If it came through a pooler, give Prisma Migrate a direct URL.", advice, typed)
	return held
}

const unreadPrismaHistory = "Not checked. dbbot could not read Prisma's migration history."

func (i inquiry) judgeFailedMigration() evidence {
	failed := i.Facts.Prisma.Failed
	switch {
	case !i.Facts.Prisma.IsRead:
		return newEvidence(notChecked, unreadPrismaHistory)
	case !i.Facts.Prisma.Exists:
		return newEvidence(lacksNames, "There is no migration history of Prisma.")
	case failed == nil:
		return newEvidence(hasNames, "No migration is marked as failed now.")
	}

	unresolved := newEvidence(provesCause, "Prisma applies no other migration until it is resolved.")
	unresolved.title = fmt.Sprintf("Migration %s failed on %s", answer.ShortName(failed.Name), i.databaseName())
	if named := i.pasted.Names["migration"]; named != "" && named != failed.Name {
		unresolved.weight = fitsError
		unresolved.text = answer.Textf("%v is unresolved here, not %v.", answer.LiteralName(failed.Name), answer.LiteralName(named))
	}

	if logged := cmp.Or(failed.Error, i.pasted.Inner); logged != nil {
		unresolved.text = answer.Textf("%v. %v", fillTemplate(logged.Title, *logged), unresolved.text)
		unresolved.lines = []answer.Text{fillTemplate(logged.Fix, *logged)}
	}

	resolve := "prisma migrate resolve --rolled-back " + ops.PrintableName(failed.Name)
	unresolved.fix = answer.Textf("Undo what the migration did, run %v, and deploy again. If you finish it by hand, use %v instead.",
		answer.LiteralSpan(resolve), answer.LiteralSpan("--applied"))
	return unresolved
}

func (i inquiry) judgeMigrationHistory() evidence {
	switch {
	case !i.Facts.Prisma.IsRead:
		return newEvidence(notChecked, unreadPrismaHistory)
	case i.Facts.Prisma.Exists:
		return newEvidence(excluded, "Prisma's migration history exists.")
	case i.catalogue.TableCount == 0:
		return newEvidence(lacksNames, "There are no tables.")
	}

	missing := newEvidence(fitsError, "Prisma does not know which migrations the tables already have, so it applies none.")
	missing.title = fmt.Sprintf("%s has %s, but no migration history of Prisma", i.databaseName(), ops.FormatCount(i.catalogue.TableCount, "table"))
	return missing
}
