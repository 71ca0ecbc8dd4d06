package rehearse

import (
	"context"
	_ "embed"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/standin"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

var (
	//go:embed needed_roles.sql
	neededRolesSQL string
	//go:embed needed_extensions.sql
	neededExtensionsSQL string
)

// neededLocalesSQL selects the locales of the C library that objects use, and those that the words in $1 name.
const neededLocalesSQL = `SELECT DISTINCT collcollate::text FROM pg_collation c
	WHERE collprovider = 'c' AND collcollate NOT IN ('C', 'POSIX') AND (c.oid >= 16384
		OR c.oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass)
		OR 'collate' = ANY ($1::text[]) AND lower(split_part(collname, '.', 1)) = ANY ($1::text[]))`

// copiedSettingsSQL selects the settings with which a file begins, and that change what its statements do.
const copiedSettingsSQL = `SELECT name, reset_val FROM pg_settings
	WHERE name IN ('DateStyle', 'IntervalStyle', 'default_text_search_config', 'check_function_bodies')`

// ChooseServer returns the server on which a file without special needs would be rehearsed now.
func (r *Rehearser) ChooseServer(ctx context.Context, o Options) (choice scratchserver.Choice, _ error) {
	live, err := apply.Open(ctx, o.readerOptions(o.URL, o.Setting))
	if err != nil {
		return choice, err
	}
	defer live.Close()

	run := r.newRehearsal(o, nil, rehearsalTimeout)
	if run.real, err = readRealDatabase(ctx, live); err != nil {
		return choice, err
	}
	need, err := run.readNeedOnce(ctx)
	if err != nil {
		return choice, err
	}

	err = r.Machine.Use(ctx, need, func(_ context.Context, chosen scratchserver.Choice) error {
		choice, choice.URL = chosen, ""
		return nil
	})
	return choice, err
}

// useChosenServer calls work with the server for this rehearsal. It explains why that server was not ready.
func (r *rehearsal) useChosenServer(
	ctx context.Context, need scratchserver.Need, work func(context.Context, scratchserver.Choice) error,
) error {
	err := r.rehearser.Machine.Use(ctx, need, work)
	switch {
	case errors.Is(err, scratchserver.ErrBusy):
		return errNoSlot
	case errors.Is(err, scratchserver.ErrDiskFull):
		return gap.New(gap.DiskFull)
	}
	return err
}

// readNeedOnce asks the real database what a server needs for the files.
func (r *rehearsal) readNeedOnce(ctx context.Context) (scratchserver.Need, error) {
	if r.real.need != nil {
		return *r.real.need, nil
	}

	need := scratchserver.Need{
		Major: r.real.version / 10000, Locale: r.real.locale, Login: r.real.role, JoinsAllRoles: r.real.canActBeyond,
		Bytes: (1 + maxCopyGrowth) * maxSmallTableBytes, AcceptsOtherLocale: r.options.AvoidsLiveServer,
	}

	var err error
	need.HasSeparateServer, err = r.hasSeparateServer(ctx)
	if err == nil && !need.HasSeparateServer && r.rehearser.Machine != nil {
		err = r.readNeededObjects(ctx, &need)
	}
	if err == nil {
		r.real.need = &need
	}
	return need, ensureMessage(err, "The roles and extensions of the database could not be read.", "See dbbot's log.")
}

// hasSeparateServer asks the server of restore_url if its address differs, because a server can have several.
func (r *rehearsal) hasSeparateServer(ctx context.Context) (bool, error) {
	o := r.options
	if o.ScratchServerURL != "" || r.rehearser.Machine == nil || o.SameServerURL == "" || o.IsSameServerCertain {
		return o.ScratchServerURL != "", nil
	}

	conn, err := connect.Open(ctx, o.scratchServerOptions(r.applicationName()))
	if err != nil {
		return false, err
	}
	defer connect.Close(conn)

	isSame, err := r.real.isSameServer(ctx, conn)
	return !isSame, serverReadError(err)
}

// readNeededObjects needs one round trip.
func (r *rehearsal) readNeededObjects(ctx context.Context, need *scratchserver.Need) error {
	words := listWords(r.steps)
	extensionsSQL := strings.ReplaceAll(neededExtensionsSQL, "{schemas}", ownership.SchemasSQL)

	var batch pgx.Batch
	batch.Queue("SELECT set_config('jit', 'off', true)")
	queueStructs(&batch, &need.Roles, neededRolesSQL, r.real.role)
	queueStructs(&batch, &need.Extensions, extensionsSQL, words, r.real.schemaNames)
	queueStrings(&batch, &need.OtherLocales, neededLocalesSQL, words)
	batch.Queue(copiedSettingsSQL).Query(func(rows pgx.Rows) (err error) {
		need.Settings, err = connect.CollectMap[string, string](rows)
		return err
	})
	if err := r.real.SendBatch(ctx, &batch).Close(); err != nil {
		return err
	}

	need.Settings["temp_file_limit"] = strconv.Itoa(maxGrowthElsewhere >> 10)
	need.NewExtensions = listNewExtensions(r.steps, need.Extensions)
	need.Extensions = ops.Filter(need.Extensions, func(e scratchserver.Extension) bool { return isCopied(e.Name) })
	return nil
}

// isCopied is false for an extension that no scratch database has, on any server.
func isCopied(extension string) bool {
	return !standin.Exists(extension) && !slices.Contains(externalExtensions, extension)
}

// listNewExtensions returns those that the steps create.
func listNewExtensions(steps []lint.ParsedStep, installed []scratchserver.Extension) (names []string) {
	for _, statement := range listStatements(steps) {
		for _, s := range statement.ExecutedStatements() {
			name := s.Node.GetCreateExtensionStmt().GetExtname()
			hasName := func(e scratchserver.Extension) bool { return e.Name == name }
			if name != "" && isCopied(name) && !slices.ContainsFunc(installed, hasName) {
				names = append(names, name)
			}
		}
	}
	return names
}

// wordOrCall matches what needed_extensions.sql finds in the bodies of functions.
var wordOrCall = lazyregexp.New(`\b([a-z_]\w*)"?\s*(\(?)`)

// listWords returns the words with which the steps may use an extension. Creating or describing one is no use.
func listWords(steps []lint.ParsedStep) []string {
	var texts []string
	for _, step := range steps {
		if len(step.Script.Statements) == 0 {
			texts = append(texts, string(step.Step.File().SQL))
		}
		for _, s := range step.Script.Statements {
			if !s.Node.GetCreateExtensionStmt().GetIfNotExists() && s.Node.GetCommentStmt() == nil {
				texts = append(texts, s.Text)
			}
		}
	}

	words := map[string]bool{}
	for _, text := range texts {
		for _, found := range wordOrCall.FindAllStringSubmatch(strings.ToLower(sqltree.RemoveComments(text)), -1) {
			words[found[1]], words[found[1]+found[2]] = true, true
		}
	}
	return slices.AppendSeq([]string{}, maps.Keys(words))
}

// openTemporaryServer needs no checks, because dbbot has started that server.
func openTemporaryServer(
	ctx context.Context, options connect.Options, choice scratchserver.Choice,
) (*scratchServer, error) {
	options.URL = choice.URL
	options.URLSetting = ""
	options.DedicatedSession = false
	conn, err := connect.Open(ctx, options)
	if err != nil {
		return nil, err
	}

	server := &scratchServer{adminConn: conn, connectOptions: options, place: TemporaryServer}
	server.existingSchemas = choice.Schemas
	err = conn.QueryRow(ctx, "SELECT current_setting('server_version_num')::int").Scan(&server.version)
	if err != nil {
		connect.Close(conn)
		return nil, serverReadError(err)
	}
	return server, nil
}
