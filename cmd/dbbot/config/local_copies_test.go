package config

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestLocalCopiesNeedTheFolderOfDbbotsOwnServer(t *testing.T) {
	c := Config{Path: filepath.Join(t.TempDir(), DefaultFile)}
	if err := c.CheckLocalCopyFolder(); err == nil {
		t.Error("a folder that only has the configuration was accepted")
	}

	testkit.FailOnError(t, os.MkdirAll(filepath.Join(c.PrivateServerDir(), "data"), 0o700))
	testkit.FailOnError(t, c.CheckLocalCopyFolder())
	if _, err := os.Stat(c.localCopyDir()); err == nil {
		t.Error("the check has created the folder")
	}
}

func TestLocalCopiesStayForFiveWeeksInEachEnvironmentThatMayBeProduction(t *testing.T) {
	rules := map[ops.Risk]policy.Rule{ops.RiskChange: {Allow: []string{"everyone"}}}
	c := Config{Path: DefaultFile, Policy: []policy.Entry{{Environments: []string{"*"}, Rules: rules}}}
	c.Audit.Key = "a key"
	if c.UsesLocalCopies(Database{Environment: "staging"}) {
		t.Error("staging uses local copies")
	}

	now := time.Now()
	var copies []backup.Backup
	for _, days := range []int{0, 1, 2, 3, 34, 36} {
		b := backup.Backup{LastVerification: &backup.Verification{}}
		b.ID = backup.ID(strconv.Itoa(days))
		b.By = backup.ByMigration
		b.Started = now.AddDate(0, 0, -days)
		copies = append(copies, b)
	}

	for _, environment := range []string{"production", "prod-eu"} {
		settings := c.WithLocalCopies(Database{Environment: environment}).Backup
		if settings == nil {
			t.Fatalf("%s has no local copies", environment)
		}
		for _, decision := range settings.Keep.DecideRetention(copies, now, time.UTC) {
			if decision.Stays != (decision.ID != "36") {
				t.Errorf("%s, after %s days: got %+v", environment, decision.ID, decision)
			}
		}
	}
}
