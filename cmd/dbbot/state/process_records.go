package state

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/dbbot/dbbot/bot/clock"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/version"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/job"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// recordTimeout limits how long a start or a stop waits for the audit record.
const recordTimeout = 5 * time.Second

// recordProcessStart records the start of this process, and whether the policy has changed since the last start.
func (s *storeWithQueue) recordProcessStart(ctx context.Context, cfg config.Config) error {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	key, err := audit.NewKey(cfg.Audit.Key)
	if err != nil {
		return err
	}
	if err := storage.CheckAuditKey(ctx, s.Store.Pool(), key); err != nil {
		return err
	}
	last, err := s.Store.FindLastStart(ctx)
	if err != nil {
		return err
	}
	digest := cfg.PolicyDigest()
	hasNewPolicy := last.Seq != 0 && last.PolicyDigest != digest
	hasNewVersion := last.Seq != 0 && last.Version != version.String()
	if hasNewPolicy || hasNewVersion { // both decide about the approvers and the buttons of a card
		if err := s.Store.RedrawPendingCards(ctx); err != nil {
			return err
		}
	}

	if hasNewPolicy {
		change := audit.Entry{Event: audit.Reconfigured, Detail: fmt.Sprintf("rules %s, before %s", digest, last.PolicyDigest)}
		if err := s.Store.RecordAuditEntry(ctx, change); err != nil {
			return err
		}
	}
	start := audit.Entry{Event: audit.ProcessStarted, Detail: ops.FormatCount(len(cfg.Databases), "database") + " on " + hostname()}
	return s.Store.RecordAuditEntry(ctx, start)
}

// recordProcessStop records an orderly stop. The program also stops if that fails.
func (s *storeWithQueue) recordProcessStop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	return s.Store.RecordAuditEntry(ctx, audit.Entry{Event: audit.ProcessStopped, Detail: "on " + hostname()})
}

type storeWithQueue struct {
	Store       *storage.Store
	queue       *job.Queue
	ownServer   *privateserver.Cluster // nil if somebody else runs the server
	checkpoints *clock.CheckpointPublisher
}

func hostname() string {
	host, _ := os.Hostname()
	return cmp.Or(host, "an unknown host")
}
