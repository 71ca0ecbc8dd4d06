package app

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
)

func TestBackupSettingsFollowEachDatabaseConfiguration(t *testing.T) {
	t.Parallel()
	c := config.Config{Databases: []config.Database{
		{Name: "plain"},
		{Name: "orders", Environment: "production", Backup: &config.Backup{
			Schedule: "0 3 * * *", Digest: "0 9 * * 1", Zone: "Europe/Berlin", Notify: "failures", AgeLimit: 26 * time.Hour,
		}},
		{Name: "reporting", Backup: &config.Backup{Notify: "all"}},
		{Name: "shop", Backup: &config.Backup{Schedule: "0 * * * *"}},
	}}
	asked := ""
	all := backupSettings(c, func(_ context.Context, database string) (service.StoreContents, error) {
		asked = database
		return service.StoreContents{Backups: []backup.Backup{{}}, SpaceWarning: database + " is full"}, errors.New("away")
	})
	if len(all) != 3 {
		t.Fatalf("settings = %+v, want those of 3 databases", all)
	}
	orders, reporting := all[0], all[1]
	if orders.Target != c.Databases[1].Target() || orders.Schedule.String() != "0 3 * * * Europe/Berlin" || orders.DigestSchedule.String() != "0 9 * * 1 Europe/Berlin" ||
		!orders.OnlyFailures || orders.Rules.MaxAge != 26*time.Hour {
		t.Errorf("orders = %+v, want its target, schedules, notices and age limit", orders)
	}
	if reporting.Schedule != nil || reporting.DigestSchedule != nil || reporting.OnlyFailures ||
		reporting.Rules.MaxAge != 0 {
		t.Errorf("reporting = %+v, want no schedules and no age limit", reporting)
	}
	if shop := all[2]; shop.Rules.MaxAge != 2*time.Hour {
		t.Errorf("shop = %+v, want an age limit of 2h", shop)
	}
	found, err := orders.ReadStore(t.Context())
	if len(found.Backups) != 1 || found.SpaceWarning != "orders is full" || err == nil || asked != "orders" {
		t.Errorf("ReadStore = %v, %v for %q, want the contents and the error for orders", found, err, asked)
	}
}
