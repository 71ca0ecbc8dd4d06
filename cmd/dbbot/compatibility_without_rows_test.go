package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// takeBackupWith returns a backup that this version takes with further settings.
func (i *installation) takeBackupWith(settings string) (m backup.Manifest) {
	i.t.Helper()
	config := i.readConfig()
	i.writeFile("dbbot.yml", strings.Replace(config, "backup: {", "backup: {"+settings, 1))
	defer i.writeFile("dbbot.yml", config)

	testkit.FailOnError(i.t, json.Unmarshal([]byte(i.run(thisVersion, "backup", "now", "shop", "--json")), &m))
	return m
}

func (i *installation) hasFilesOf(m backup.Manifest) bool {
	for _, file := range []string{backup.ManifestFile, m.Archive.Name} {
		if _, err := os.Stat(filepath.Join(i.dir, "store", m.ID.FilePath(file))); err != nil {
			return false
		}
	}
	return true
}

// listReleasesBeforeWithoutRows returns the releases that do not know the setting without_rows.
func listReleasesBeforeWithoutRows(t *testing.T) []string {
	t.Helper()
	releases := ops.Filter(listReleases(t), func(release string) bool {
		example, err := exec.CommandContext(t.Context(), release, "example").Output()
		testkit.FailOnError(t, err)
		return !strings.Contains(string(example), "without_rows")
	})
	if len(releases) == 0 {
		t.Skip("the stage older has these releases")
	}
	return releases
}

func TestLastReleaseVerifiesABackupWithoutRows(t *testing.T) {
	t.Parallel()
	release := lastRelease(t)
	i := newInstallation(t)
	partial := i.takeBackupWith("without_rows: [orders], ")

	got := i.run(release, "verify", string(partial.ID), "--store", i.store)
	if !strings.Contains(got, "The rows of orders are not in this backup.") {
		t.Errorf("%s prints\n%s\nwant that it names the table", release, got)
	}
}

func TestReleasesBeforeWithoutRowsRefuseSuchABackupAndKeepIt(t *testing.T) {
	t.Parallel()
	for _, release := range listReleasesBeforeWithoutRows(t) {
		t.Run(filepath.Base(release), func(t *testing.T) {
			i := newInstallation(t)
			complete := i.takeBackupWith("without_rows: [misspelt], ")
			partial := i.takeBackupWith("without_rows: [orders], ")

			id := string(partial.ID)
			for _, args := range [][]string{{"verify", id}, {"restore", id, "into", "restored_by_release"}} {
				args = append(args, "--store", i.store)
				output, err := i.newCommand(release, args...).CombinedOutput()
				if err == nil || !strings.Contains(string(output), "version of dbbot wrote it") {
					t.Errorf("%q: %v\n%s\nwant a refusal that names the newer version", args, err, output)
				}
			}
			got := i.run(release, "verify", "latest", "--store", i.store)
			if !strings.Contains(got, string(complete.ID)) {
				t.Errorf("verify latest prints\n%s\nwant the complete backup %s", got, complete.ID)
			}

			i.run(release, "backup", "now", "shop") // it first removes the files of incomplete backups
			if !i.hasFilesOf(complete) || !i.hasFilesOf(partial) {
				t.Error("the release has deleted files, want both backups")
			}
		})
	}
}

func TestReleasesBeforeWithoutRowsCountNoSuchBackupForRetention(t *testing.T) {
	t.Parallel()
	releases := listReleasesBeforeWithoutRows(t)
	release := releases[len(releases)-1]
	i := newInstallation(t)
	expired := i.takeBackupWith("")
	complete := i.takeBackupWith("")
	partial := i.takeBackupWith("without_rows: [orders], ")

	const settings = "backup: {schedule: '0 3 * * *', keep: {last: 2}, "
	i.writeFile("dbbot.yml", strings.Replace(i.readConfig(), "backup: {", settings, 1))
	i.serve(release, func() {
		i.waitForState("the schedule", "dbbot.schedules WHERE key = 'backup shop'")
		const backdateSQL = "UPDATE dbbot.schedules SET since = since - interval '3 days' WHERE key = 'backup shop'"
		clustertest.Exec(t, i.stateURL, backdateSQL)
		i.waitForState("the backup", "dbbot.requests WHERE state = 'succeeded'")
	})

	if i.hasFilesOf(expired) || !i.hasFilesOf(complete) || !i.hasFilesOf(partial) {
		t.Errorf("kept: the oldest %t, the complete one %t, the one without rows %t, want all but the oldest",
			i.hasFilesOf(expired), i.hasFilesOf(complete), i.hasFilesOf(partial))
	}
}
