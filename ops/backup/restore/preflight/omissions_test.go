package preflight

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// sampleTOC is the output of pg_restore -l for a small archive.
const sampleTOC = `;
; Archive created at 2026-11-23 03:00:00 UTC
;     dbname: shop
2; 3079 16385 EXTENSION - pg_stat_statements 
3420; 0 0 COMMENT - EXTENSION pg_stat_statements 
215; 1259 16390 TABLE public orders shop
216; 1259 16391 TABLE public Old orders shop
3421; 0 0 COMMENT public POLICY mine ON orders shop
3422; 0 0 COMMENT - PUBLICATION changes admin
3400; 0 16390 TABLE DATA public orders shop
3401; 0 16391 TABLE DATA public Old orders shop
3260; 1259 16401 INDEX public by_total shop
3261; 2606 16402 CONSTRAINT public orders orders_pkey shop
3270; 3256 16403 POLICY public orders mine shop
3280; 6104 16404 PUBLICATION - changes admin
3281; 6106 16405 PUBLICATION TABLE public changes orders admin
3290; 6100 16406 SUBSCRIPTION - theirs admin
3291; 3466 16407 EVENT TRIGGER - hear admin
3292; 826 16408 DEFAULT ACL public DEFAULT PRIVILEGES FOR TABLES shop
`

var tocLinePattern = regexp.MustCompile(`(?m)^(\d+); \d+ \d+ (TABLE DATA|TABLE|EXTENSION|COMMENT|EVENT TRIGGER|SUBSCRIPTION|PUBLICATION TABLE|PUBLICATION|POLICY|DEFAULT ACL|INDEX|CONSTRAINT|SEQUENCE SET|ACL) (\S+) (.*) (\S*)$`)

// parseTOC parses lines of pg_restore -l.
func parseTOC(text string) (all []*archive.Entry) {
	for _, part := range tocLinePattern.FindAllStringSubmatch(text, -1) {
		id, _ := strconv.Atoi(part[1])
		all = append(all, &archive.Entry{ID: id, Kind: part[2], Schema: part[3], Name: part[4], Owner: part[5]})
	}
	return all
}

// filterEntryIDs returns the numbers of the entries that are omitted, or of those that are not.
func filterEntryIDs(all []*archive.Entry, omit func(*archive.Entry) bool, omitted bool) string {
	var those []string
	for _, e := range all {
		if omit(e) == omitted {
			those = append(those, strconv.Itoa(e.ID))
		}
	}
	return strings.Join(those, " ")
}

func TestRestoreOmitsArchiveEntriesByRightsAndForScratchDatabase(t *testing.T) {
	t.Parallel()
	all := parseTOC(sampleTOC)
	if len(all) != 16 || all[7].Name != "Old orders" || all[7].Schema != "public" || all[11].Kind != "PUBLICATION" || all[11].Owner != "admin" {
		t.Fatalf("parsed %d entries: %+v, want 16", len(all), all)
	}
	for name, tt := range map[string]struct {
		out         Omissions
		wantOmitted string // numbers of the omitted entries
	}{
		"a superuser": {Omissions{isSuperuser: true}, "3420 3290"},
		"a superuser, scratch database": {
			Omissions{isSuperuser: true, IsScratch: true}, "3420 3422 3280 3281 3290 3292",
		},
		"an owner": {
			Omissions{extensions: map[string]bool{"pg_stat_statements": true}}, "3420 3290",
		},
		"no member of the publication's owner": {
			Omissions{foreignRoles: []string{"admin"}}, "3420 3422 3280 3281 3290",
		},
		"no member of the tables' owner": {Omissions{foreignRoles: []string{"shop"}}, "3420 3290 3292"},
		"an owner, scratch database":     {Omissions{IsScratch: true}, "3420 3422 3280 3281 3290 3292"},
		"missing role, scratch database": {
			Omissions{IsScratch: true, isSuperuser: true, missingRoles: []string{"reader"}},
			"3420 3421 3422 3270 3280 3281 3290 3292",
		},
		"missing role, real restore": {
			Omissions{isSuperuser: true, missingRoles: []string{"reader"}}, "3420 3290",
		},
	} {
		tt.out.DetectForeignPublications(all)
		if got := filterEntryIDs(all, tt.out.ShouldOmit, true); got != tt.wantOmitted {
			t.Errorf("%s: omitted entries = %s, want %s", name, got, tt.wantOmitted)
		}
	}
}

// cronTOC has the entries of an archive from a database with jobs of pg_cron.
const cronTOC = `2; 3079 16385 EXTENSION - pg_cron 
3420; 0 0 COMMENT - EXTENSION pg_cron 
215; 1259 16390 TABLE public orders shop
3400; 0 16390 TABLE DATA public orders shop
3401; 0 16391 TABLE DATA cron job postgres
3402; 0 16392 TABLE DATA cron job_run_details postgres
3403; 0 0 SEQUENCE SET cron jobid_seq postgres
3404; 0 0 SEQUENCE SET public orders_id_seq shop
3405; 0 0 ACL - SCHEMA cron postgres
3406; 0 0 ACL cron TABLE job postgres
3407; 0 0 ACL public TABLE orders shop
`

// pg_cron can exist only in the database that cron.database_name names. Neither a verification nor a restore fails
// because of it.
func TestPgCronIsOmittedWithNoteInsteadOfFailingRestore(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	s, err := dbserver.Connect(t.Context(), restore.Target{URL: ops.Secret(url), Name: "new"}, "dbbot")
	testkit.FailOnError(t, err)
	defer s.Close()
	var b backup.Backup
	b.Contents.Extensions = []backup.Extension{{Name: "pg_cron"}}
	out, err := FindOmissions(t.Context(), s, b)
	obstacles, spaceErr := FindVerifyObstacles(t.Context(), s, b, out)
	if err != nil || spaceErr != nil || len(obstacles) > 0 {
		t.Errorf("obstacles = %q, errors %v and %v; want none", obstacles, err, spaceErr)
	}
	if got := filterEntryIDs(parseTOC(cronTOC), out.ShouldOmit, false); got != "215 3400 3404 3407" {
		t.Errorf("restored entries = %s, want those outside the schema cron", got)
	}
	notes := out.OmissionNotes(parseTOC(cronTOC))
	if len(notes) != 1 || !strings.Contains(notes[0], "the extension pg_cron, with its jobs") {
		t.Errorf("notes = %q, want one about pg_cron", notes)
	}
	if want := out.ExpectedInventory(b.Contents, parseTOC(cronTOC), true); len(want.Extensions) > 0 {
		t.Errorf("expected inventory = %+v, want no extensions", want)
	}
}
