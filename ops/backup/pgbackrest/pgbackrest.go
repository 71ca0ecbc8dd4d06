// Package pgbackrest reads the list of a cluster's backups from pgBackRest. dbbot takes no such backups, but shows how
// old they are beside its own. The package runs `pgbackrest info` on this machine as dbbot's user.
// Read pgbackrest.go first.
//
// Its tests are in ops/backup/service.
package pgbackrest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Kind is the kind of a backup. Only a full backup is complete without another one.
type Kind string

const (
	Full         Kind = "full"
	Differential Kind = "diff" // since the last full one
	Incremental  Kind = "incr" // since the last of any kind
)

type Info struct {
	Fault   string // pgBackRest's description of a problem; empty if there is none
	Running bool   // a backup or an expiry is in progress
	Backups []Backup
	Archive []WALArchive
}

// Backup is a completed backup. HasErrors means that some pages have wrong checksums.
type Backup struct {
	Label       string
	Kind        Kind
	Finished    time.Time
	StoredBytes int64 // the space that this backup takes in the repository
	HasErrors   bool
}

// WALArchive is the range of archived WAL for one version of the cluster. pgBackRest does not check the range for gaps.
// Min and Max are empty if no WAL has arrived.
type WALArchive struct {
	ID       string // "15-1"
	Min, Max string
}

// Newest returns the newest backup of the given kinds, or of any kind if none are given. It returns nil if there is no
// such backup.
func (i Info) Newest(kinds ...Kind) *Backup {
	for _, b := range i.Backups {
		if len(kinds) == 0 || slices.Contains(kinds, b.Kind) {
			return &b
		}
	}
	return nil
}

const (
	// runTimeout limits pgBackRest, which may have to query a remote repository.
	runTimeout = 15 * time.Second
	// outputCloseTimeout is how long the program may keep its output open after it was killed.
	outputCloseTimeout = time.Second
	// maxOutput limits the output in bytes. It is enough for ten thousand backups.
	maxOutput = 16 << 20
	// maxErrors limits the error messages in bytes.
	maxErrors = 2000
)

// ReadInfo reads the information about one stanza. An error is an *ops.Error. A problem of the stanza itself is in
// Info.Fault.
func ReadInfo(ctx context.Context, stanza string) (Info, error) {
	output, err := runPgBackRest(ctx,
		"info", "--output=json", "--log-level-console=off", "--log-level-stderr=error", "--stanza="+stanza)
	if err != nil {
		return Info{}, err
	}
	return Parse(output, stanza)
}

// runPgBackRest returns the program's output. The program has its own process group, which runPgBackRest kills when ctx ends.
func runPgBackRest(ctx context.Context, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(ctx, "pgbackrest", args...)
	cmd.Stdout = &truncatingWriter{&out, maxOutput}
	cmd.Stderr = &truncatingWriter{&errs, maxErrors}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = outputCloseTimeout
	err := cmd.Run()
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return nil, &ops.Error{
			Message: "pgBackRest is not installed here.",
			Hint:    "Install it on dbbot's machine, or remove pgbackrest from dbbot.yml.", Cause: err,
		}
	case ctx.Err() != nil:
		return nil, &ops.Error{Message: "pgBackRest did not answer in time.", Cause: ctx.Err()}
	case err != nil:
		reason := cmp.Or(ops.RedactedExcerpt(string(bytes.TrimSpace(errs.Bytes()))), err.Error())
		return nil, &ops.Error{
			Message: "pgBackRest failed: " + reason,
			Hint:    "For details, run `pgbackrest info` as dbbot's user.", Cause: err,
		}
	}
	return out.Bytes(), nil
}

// truncatingWriter accepts everything and writes only the first bytes.
type truncatingWriter struct {
	to        io.Writer
	remaining int
}

// Write accepts all of p, because a program would hang if nobody read its output.
func (t *truncatingWriter) Write(p []byte) (int, error) {
	keep := p[:min(len(p), t.remaining)]
	t.remaining -= len(keep)
	if _, err := t.to.Write(keep); err != nil {
		return 0, err
	}
	return len(p), nil
}

// report is the part of `pgbackrest info --output=json` that dbbot reads. pgBackRest documents the format as stable.
type report struct {
	Name    string
	Status  status
	Repo    []struct{ Status status }
	Archive []WALArchive
	Backup  []struct {
		Label     string
		Type      Kind
		Error     bool
		Timestamp struct{ Stop int64 } // seconds since 1970
		Info      struct{ Repository struct{ Delta int64 } }
	}
}

type status struct {
	Code    int
	Message string
	Lock    struct{ Backup struct{ Held bool } }
}

// Parse parses the output of `pgbackrest info --output=json` and returns the information about one stanza.
func Parse(output []byte, stanza string) (Info, error) {
	var reports []report
	if err := json.Unmarshal(output, &reports); err != nil {
		return Info{}, &ops.Error{
			Message: "dbbot cannot read the output of pgBackRest.",
			Hint:    "dbbot reads `pgbackrest info --output=json` of versions 2.32 and later.", Cause: err,
		}
	}
	i := slices.IndexFunc(reports, func(r report) bool { return r.Name == stanza })
	if i < 0 && len(reports) == 1 && reports[0].Status.Code != 0 { // a stanza that pgBackRest cannot read may have another name
		i = 0
	}
	if i < 0 {
		return Info{}, &ops.Error{
			Message: "pgBackRest has no stanza " + ops.PrintableName(stanza) + ".",
			Hint:    "`pgbackrest info` lists the stanzas.",
		}
	}
	return reports[i].toInfo(), nil
}

func (r report) toInfo() Info {
	i := Info{Fault: r.describeFault(), Running: r.Status.Lock.Backup.Held}
	for _, b := range r.Backup {
		i.Backups = append(i.Backups, Backup{
			Label: ops.PrintableName(b.Label), Kind: b.Type, Finished: time.Unix(b.Timestamp.Stop, 0).UTC(),
			StoredBytes: b.Info.Repository.Delta, HasErrors: b.Error,
		})
	}
	slices.SortStableFunc(i.Backups, func(a, b Backup) int { return b.Finished.Compare(a.Finished) })
	for _, a := range r.Archive {
		i.Archive = append(i.Archive, WALArchive{ID: ops.PrintableName(a.ID), Min: ops.PrintableName(a.Min), Max: ops.PrintableName(a.Max)})
	}
	return i
}

// describeFault returns pgBackRest's description of the problem, or nothing. It prefers the message of a repository, which is
// more precise than the stanza's.
func (r report) describeFault() string {
	if r.Status.Code == 0 {
		return ""
	}
	message := r.Status.Message
	for _, repo := range r.Repo {
		if repo.Status.Code != 0 {
			message = cmp.Or(repo.Status.Message, message)
		}
	}
	return ops.RedactedExcerpt(cmp.Or(message, fmt.Sprint("code ", r.Status.Code)))
}
