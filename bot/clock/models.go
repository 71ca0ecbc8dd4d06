package clock

import (
	"context"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/status/problem"
)

func (t *tick) newModelTask(target ops.Target) Task {
	name := target.Database
	return Task{
		Task: problem.Task{
			Name: "models", Database: name,
			Activity: "Checking schema.prisma for " + name, Consequence: "Missing migrations go unnoticed for " + name,
		},
		Timeout: bot.AnswerTimeout,
		Run:     func(ctx context.Context) error { return t.announceMissingMigrations(ctx, t.state, target) },
	}
}

// announceMissingMigrations posts once if merged models need something that no migration creates. It stores that for
// answers.
func (s *Scheduler) announceMissingMigrations(ctx context.Context, state StateDB, target ops.Target) error {
	notice, err := s.Releases.CheckMergedModels(ctx, target)
	if err == nil {
		err = storeModelGap(ctx, state, target, notice.Gap)
	}
	if err != nil || notice.Record.Event == "" {
		return err
	}

	prefix := formatModelKeyPrefix(target)
	post := func(key string, view answer.View) error {
		if key == "" || view.Title == "" || s.ChannelOf(target.Database) == "" {
			return nil
		}
		return s.postOrUpdateNotice(ctx, state, target, key, view, audit.ModelsAnnounced)
	}

	lastKey, err := state.FindLastNoticeKey(ctx, prefix)
	if err == nil {
		err = post(lastKey, notice.Ended)
	}
	if err == nil {
		err = post(fmt.Sprint(prefix, notice.LastRecordSeq), notice.New)
	}
	if err != nil {
		return err
	}
	return state.RecordAuditEntry(ctx, notice.Record)
}

// storeModelGap keeps the last gap if found is nil.
func storeModelGap(ctx context.Context, state StateDB, target ops.Target, found *release.ModelGap) error {
	return release.ModelGaps.Update(ctx, state, target.Database, func(gap *release.ModelGap, _ time.Time) {
		if found == nil {
			gap.IsOutdated = len(gap.Missing) > 0
			return
		}
		*gap = *found
	})
}

func formatModelKeyPrefix(target ops.Target) string { return "models " + target.Database + " " }
