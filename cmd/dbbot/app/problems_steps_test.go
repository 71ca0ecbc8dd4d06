package app

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"filippo.io/age"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

// problemStep prepares, causes or repairs a problem.
type problemStep func(*world)

var (
	addTenMegabytes = asOwner("INSERT INTO goods SELECT n, repeat('x', 1900) FROM generate_series(1, 5000) n")
	endSessions     = onServer("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '{shop}'")
	changePassword  = onServer("ALTER ROLE {shop} PASSWORD 'another one'")
	restorePassword = onServer("ALTER ROLE {shop} PASSWORD '" + programtest.Password + "'")
)

func inOrder(steps ...problemStep) problemStep {
	return func(w *world) {
		for _, step := range steps {
			step(w)
		}
	}
}

func asOwner(statements ...string) problemStep {
	return func(w *world) { w.exec(statements...) }
}

func asSuperuser(sql string) problemStep {
	return func(w *world) { clustertest.Exec(w.t, w.servers.Server.URL(w.shop.Database), sql) }
}

func onServer(statements ...string) problemStep {
	return func(w *world) { w.execOnServer(statements...) }
}

func restart(w *world) {
	w.stop()
	w.start()
}

func openSession(sql string) problemStep {
	return func(w *world) {
		_, err := clustertest.Connect(w.t, w.shop.URL).Exec(w.t.Context(), sql)
		testkit.FailOnError(w.t, err)
	}
}

// startQuery does not wait for the end of the statement.
func startQuery(sql string) problemStep {
	return func(w *world) {
		conn := clustertest.Connect(w.t, w.shop.URL)

		var running sync.WaitGroup
		running.Go(func() {
			if _, err := conn.Exec(w.t.Context(), sql); err != nil {
				w.t.Log(err) // the repair ends the session
			}
		})
		w.t.Cleanup(running.Wait)
	}
}

// setTransactionAge changes only the catalogue.
func setTransactionAge(age int64) problemStep {
	return onServer(fmt.Sprintf(`UPDATE pg_database
		SET datfrozenxid = mod(txid_current() + 4294967296 - %d, 4294967296)::text::xid
		WHERE datname = '{shop}'`, age))
}

// simulateCrashSQL makes the checkpointer look new while a table called crashed exists. A real crash would not end
// for a day, and other tests use the server later.
const simulateCrashSQL = `SET allow_system_table_mods = on;
	DO $$ BEGIN
		EXECUTE 'CREATE OR REPLACE VIEW pg_catalog.pg_stat_activity AS ' ||
			replace(pg_get_viewdef('pg_stat_activity'), 's.backend_start,', $column$
				CASE WHEN s.backend_type = 'checkpointer' AND EXISTS (SELECT FROM pg_class WHERE relname = 'crashed')
				THEN now() ELSE s.backend_start END AS backend_start,$column$);
	END $$`

// simulateOldVersionSQL changes the server's version while a table called outdated exists.
const simulateOldVersionSQL = `ALTER FUNCTION pg_catalog.current_setting(text) RENAME TO real_setting;
	CREATE FUNCTION pg_catalog.current_setting(text) RETURNS text STABLE LANGUAGE sql AS $$
		SELECT CASE WHEN $1 = 'server_version' AND EXISTS (SELECT FROM pg_class WHERE relname = 'outdated')
		THEN '13.23' ELSE pg_catalog.real_setting($1) END $$`

func writeMigration(sql string) problemStep {
	return func(w *world) { w.shop.WriteFile(w.t, "2_prices.up.sql", sql) }
}

func requestMigration(decision string) problemStep {
	return func(w *world) {
		w.request("migrate up shop")
		w.decide(decision)
	}
}

func rejectMigration(w *world) {
	w.request("migrate up shop")

	lee := approval.Voter{ID: ops.PersonID{Team: "T0DEMO", User: "U0LEE"}, IsEntitled: true}
	reject := func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Reject(lee, "no", now) }

	state, err := w.app.Scheduler.StateDB()
	testkit.FailOnError(w.t, err)
	_, err = state.UpdateRequest(w.t.Context(), 1, reject)
	testkit.FailOnError(w.t, err)
}

func createLargeTables(w *world) {
	w.exec("CREATE TABLE stock AS SELECT generate_series(1, 2000)", "CREATE TABLE prices AS TABLE stock",
		"ANALYZE stock, prices")
}

func takeBackup(w *world) { w.request("backup now shop") }

func releaseKeptBackup(w *world) {
	files, err := filepath.Glob(filepath.Join(w.shop.Store, "shop", "*", backup.KeepReasonFile))
	if err != nil || len(files) != 1 {
		w.t.Fatalf("kept backups = %q, %v, want one", files, err)
	}

	w.request("backup release " + filepath.Base(filepath.Dir(files[0])))
}

func createBackupKey(w *world) {
	key, err := age.GenerateX25519Identity()
	testkit.FailOnError(w.t, err)

	w.vars["PUBLIC_KEY"] = key.Recipient().String()
	w.vars["PRIVATE_KEY"] = key.String()
	w.vars["DBBOT_AGE_IDENTITY"] = key.String()
}

func editManifest(edit func(*backup.Manifest)) problemStep {
	return func(w *world) {
		files, err := filepath.Glob(filepath.Join(w.shop.Store, "shop", "*", backup.ManifestFile))
		if err != nil || len(files) != 1 {
			w.t.Fatalf("manifests = %q, %v, want one", files, err)
		}

		var manifest backup.Manifest
		content, err := os.ReadFile(files[0])
		testkit.FailOnError(w.t, err)
		testkit.FailOnError(w.t, json.Unmarshal(content, &manifest))

		edit(&manifest)
		content, err = json.Marshal(manifest)
		testkit.FailOnError(w.t, err)
		programtest.WriteFile(w.t, files[0], string(content))

		archive := filepath.Join(filepath.Dir(files[0]), manifest.Archive.Name)
		testkit.FailOnError(w.t, os.Truncate(archive, manifest.Archive.Size)) // a hole in a file takes no space
	}
}

func createRepository(w *world) {
	w.shop.RunGit(w.t, "init", "--quiet", "--initial-branch=main")
	w.shop.Commit(w.t, "Add goods")
}

// writeModels gives the table goods a model with these fields.
func writeModels(fields string) problemStep {
	return func(w *world) {
		const source = "datasource db {\nprovider = \"postgresql\"\n}\n"
		w.shop.WriteFile(w.t, "../prisma/migrations/migration_lock.toml", `provider = "postgresql"`)
		w.shop.WriteFile(w.t, "../prisma/schema.prisma", source+"model goods {\n"+fields+"\n}\n")
	}
}

func mergeModels(fields string) problemStep {
	return inOrder(writeModels(fields), func(w *world) {
		w.shop.Commit(w.t, "Change the models")
		w.runChecks()
	})
}

func startHealthEndpoint(w *world) {
	w.vars["HEALTH_URL"] = w.serve(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), http.StatusBadGateway)
}

func startVercel(w *world) {
	w.vercel = &emulator.Vercel{Token: rand.Text(), Team: "team_1", Project: "web", Domain: "shop.example.com"}
	w.vercel.Deploy(w.shop.NewestBuild(w.t))

	w.vars["VERCEL_TOKEN"] = w.vercel.Token
	w.config += "apps: [{name: web, vercel: {project: web}}]\n"
	w.config += fmt.Sprintf("platform: {vercel: {team: team_1, api: %q}}\n", w.serve(w.vercel, http.StatusForbidden))
}

func startNeon(w *world) {
	w.neon = &emulator.Neon{Token: rand.Text(), Project: "shop", Plan: "launch", HistoryRetention: 48 * time.Hour}
	w.vars["NEON_API_KEY"] = w.neon.Token
	w.config += fmt.Sprintf("platform: {neon: {api: %q}}\n", w.serve(w.neon, http.StatusForbidden))
}

func useStoragePercent(percent int64) problemStep {
	return func(w *world) {
		w.neon.SetUsage(emulator.NeonUsage{BranchSize: percent << 20, BranchSizeLimit: 100 << 20})
	}
}

func commitTransactions(w *world) { w.exec(slices.Repeat([]string{"SELECT 1"}, 5000)...) }

// rollBackUntilNoticed takes a minute, because a shorter burst is no problem.
func rollBackUntilNoticed(w *world) {
	commitTransactions(w)
	w.runChecks()

	ctx, cancel := context.WithTimeout(w.t.Context(), programtest.WaitTimeout)
	defer cancel()
	for !w.hasAlarm() && ops.Sleep(ctx, 5*time.Second) {
		w.exec(slices.Repeat([]string{"BEGIN; ROLLBACK"}, 200)...)
		w.runChecks()
	}
}
