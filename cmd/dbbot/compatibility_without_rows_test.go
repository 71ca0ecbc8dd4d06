package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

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

func TestReleasesRefuseABackupWithoutRowsAndKeepIt(t *testing.T) {
	t.Parallel()
	for _, release := range listReleases(t) {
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

func TestRetentionOfLastReleaseCountsNoBackupWithoutRows(t *testing.T) {
	t.Parallel()
	release := lastRelease(t)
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
