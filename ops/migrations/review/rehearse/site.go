package rehearse

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
)

// site is where a copy lives, and how it gets its content:
//
//   - schemaSite creates a database on a temporary, a separate or the live server, from a dump or a template.
//   - rowsSite takes a provider's branch, or a backup on a separate server.
//   - backupSite restores a backup on a temporary server.
type site interface {
	// use calls work with a new copy, and removes that afterwards. After an interruption, it may begin again.
	use(ctx context.Context, work copyUser) error
}

type copyUser = func(context.Context, *scratchCopy) error

// schemaSite makes copies with the present schema of the real database.
type schemaSite struct {
	job         *rehearsal
	smallTables *selectedTables // nil unless the copy gets their rows
	mayCopyRows bool            // of the database of rehearsal_url
}

func (r *rehearsal) newSchemaSite(smallTables *selectedTables) schemaSite {
	mayCopyRows := r.options.ScratchServerURL != "" && !r.options.OmitsScratchRows && smallTables == nil
	return schemaSite{job: r, smallTables: smallTables, mayCopyRows: mayCopyRows}
}

var (
	errNoSlot             = &ops.Error{Message: "Other rehearsals took too long."}
	errNoServerWithLocale = errors.New("only the live server has the locale, and it cannot rehearse")
)

// use drops the copy in the background.
func (s schemaSite) use(ctx context.Context, work copyUser) error {
	newSlots := make(chan struct{}, maxParallelRehearsals)
	stored, _ := s.job.rehearser.slots.LoadOrStore(s.job.options.Environment, newSlots)
	slots := stored.(chan struct{})
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return errNoSlot
	}

	need, err := s.job.readNeedOnce(ctx)
	if err != nil {
		return err
	}

	useServer := func(ctx context.Context, choice scratchserver.Choice) error { return s.useServer(ctx, choice, work) }
	err = s.job.useChosenServer(ctx, need, useServer)
	if errors.Is(err, errNoServerWithLocale) {
		s.job.real.need.AcceptsOtherLocale = true
		return s.job.useChosenServer(ctx, *s.job.real.need, useServer)
	}
	return err
}

func (s schemaSite) useServer(ctx context.Context, choice scratchserver.Choice, work copyUser) error {
	server, err := s.openServer(ctx, choice)
	if err != nil && choice.Obstacle != nil && choice.Obstacle.MissingLocale != "" {
		return errNoServerWithLocale
	}
	if err != nil {
		return err
	}
	choice.LogFallback(s.job.rehearser.log, "rehearsal", s.job.options.Alias)

	server.database = scratchPrefix + newID()
	db := s.job.newCopy(server, fromDump)
	db.smallTables = s.smallTables
	defer s.remove(ctx, db)
	if err := s.createAndFill(ctx, db); err != nil {
		return ensureMessage(err, "The scratch database could not be created.", "See dbbot's log.")
	}
	return work(ctx, db)
}

// openServer refuses a server on which a rehearsal could harm the real database. It returns an *ops.Error.
func (s schemaSite) openServer(ctx context.Context, choice scratchserver.Choice) (*scratchServer, error) {
	o := s.job.options
	obstacle := choice.Obstacle
	if choice.Kind != scratchserver.Temporary && obstacle != nil && o.AvoidsLiveServer {
		return nil, explainMissingServer(choice)
	}

	var err error
	options := o.scratchServerOptions(s.job.applicationName())
	if choice.Kind != scratchserver.Temporary && options.URL == o.URL {
		options.SecondSession = s.job.real.Conn
	} else if s.job.dump == nil { // pg_dump needs a session of its own
		err = o.realServerOptions(s.job.applicationName()).RequireDedicatedSession(ctx, s.job.real.Conn)
	}

	var server *scratchServer
	switch {
	case choice.Kind == scratchserver.Temporary && err != nil:
		return nil, err
	case choice.Kind == scratchserver.Temporary:
		return openTemporaryServer(ctx, options, choice)
	case err == nil:
		server, err = s.job.connectServer(ctx, options, func(server *scratchServer, info serverInfo) error {
			err := server.checkCanRehearseSafely(o, s.job.real, info)
			if err != nil || !s.mayCopyRows || server.place == LiveServer {
				return err
			}
			return server.chooseTemplate(ctx, s.job.real, info)
		})
	}

	if refusal, isRefused := errors.AsType[*ops.Error](err); isRefused && obstacle != nil && !obstacle.IsTurnedOff {
		message := strings.TrimSpace(obstacle.Message+" "+obstacle.Hint) + " " + refusal.Message
		return nil, &ops.Error{Message: message, Hint: refusal.Hint, Cause: refusal.Cause}
	}
	return server, err
}

// createAndFill copies the template with its rows if possible, and otherwise restores the real schema.
func (s schemaSite) createAndFill(ctx context.Context, db *scratchCopy) error {
	job := s.job
	server := db.server
	err := job.lockNameAndDropOrphans(ctx, server)
	if err == nil && s.smallTables != nil && server.place != TemporaryServer { // that has the room for the largest copy
		bytes := catalogueBytes + s.smallTables.bytes
		bytes += db.chooseMaxGrowth(bytes)
		err = job.options.Room.CheckRoomForCopy(ctx, server.adminConn, server.place == LiveServer, bytes)
	}
	if err == nil && !server.hasRealRoles() {
		err = job.createMissingRoles(ctx, server.adminConn)
	}
	if err != nil {
		return err
	}

	// pg_dump needs most of the round trips, so it runs while the database is created.
	dumpCtx, cancelDump := context.WithCancel(ctx)
	var dumping sync.WaitGroup
	defer dumping.Wait()
	defer cancelDump()
	dump := sync.OnceValues(func() ([]byte, error) { return job.dumpSchema(dumpCtx) })
	if server.templateDatabase == "" {
		dumping.Go(func() { _, _ = dump() }) // the second call returns the result
	}

	missingLocale, err := server.create(ctx, job.options, job.real.locale)
	code := connect.SQLState(err)
	if server.templateDatabase != "" && (code == pgerrcode.ObjectInUse || code == pgerrcode.InsufficientPrivilege) {
		server.templateDatabase = ""
		server.noRowsReason = templateInUse
		missingLocale, err = server.create(ctx, job.options, job.real.locale)
	}
	if err != nil {
		return err
	}
	if missingLocale != "" {
		db.gaps.SetDetail(gap.OtherLocale, missingLocale)
	}
	if server.templateDatabase != "" {
		db.source = fromTemplate
	}

	db.switchToRealRoleIfPossible(ctx)
	if err := db.openSession(ctx); err != nil || db.source == fromTemplate {
		return err
	}
	return s.restoreSchema(ctx, db, dump)
}

// remove drops the copy in the background, unless it goes with its temporary server.
func (s schemaSite) remove(ctx context.Context, db *scratchCopy) {
	if db.server.place == TemporaryServer {
		db.close()
		return
	}

	s.job.rehearser.running.Go(func() {
		db.closeSessions()
		if err := db.server.dropWithRetries(ctx); err != nil {
			s.job.rehearser.log.Warn("rehearsal: a scratch database stays behind",
				"name", db.server.database, "cause", ops.Redact(err.Error()))
		}
	})
}
