package commands_test

import (
	"encoding/json"
	"testing"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/restores"
)

// TestPlansStoredByOlderVersionsStillDecode reads plans that the version at af5ca2d wrote. A request that waits during an upgrade must read
// back byte for byte, or it cannot run.
func TestPlansStoredByOlderVersionsStillDecode(t *testing.T) {
	for name, tt := range map[string]struct {
		plan string
		read func(json.RawMessage) error
	}{
		"backup now": {
			`{"alias":"orders","system":"7401","database":"shop","version":"15.18","client":"15.18",` +
				`"location":"file:///var/backups/orders","recipients":["age1x"],"parallel":0,"verify":"each",` +
				`"keep":{"Last":3,"Daily":7,"Weekly":0,"Monthly":0,"Yearly":0}}`,
			decodePlan[backups.BackupPlan],
		},
		"backup keep": {
			`{"alias":"orders","location":"file:///var/backups/orders","id":"20261122-113005-a1b2",` +
				`"sum":"9f86","kept":true}`,
			decodePlan[backups.StoredBackupPlan],
		},
		"backup verify": {
			`{"alias":"orders","location":"s3://shop/orders","id":"20261122-113005-a1b2","sum":"9f86",` +
				`"how":"checksum"}`,
			decodePlan[backups.VerifyPlan],
		},
		"migrate force": {
			`{"alias":"orders","system":"7401","database":"shop","schema":"public","tool":"golang-migrate",` +
				`"from":"3","broken":["4_carts"],"to":"4","left":null,"applied":true,` +
				`"migrations":[{"name":"4_carts","sum":"9f86"}]}`,
			decodePlan[migrations.HistoryEditPlan],
		},
		"migrate up": {
			`{"alias":"orders","system":"7401","database":"shop","schema":"public","tool":"prisma","from":"3",` +
				`"to":"4","backup":"before","steps":[{"name":"4_carts","down":false,"file":"4_carts.up.sql",` +
				`"sum":"9f86","bytes":41,"mode":"transaction","from":"3","to":"4","resume":true,"skip":1,` +
				`"removes":["carts_idx"]}]}`,
			decodePlan[migrations.MigrationPlan],
		},
		"restore over": {
			`{"alias":"orders","location":"file:///var/backups/orders","id":"20261122-113005-a1b2",` +
				`"sum":"9f86","over":true,"system":"7401","name":"shop","version":"15.18","client":"15.18",` +
				`"roles":["app"],"owner":"app"}`,
			decodePlan[restores.RestorePlan],
		},
		"restore release": {
			`{"alias":"orders","system":"7401","database":"shop","aside":"shop_aside_20261122",` +
				`"since":"2026-11-22T11:30:05.123456Z"}`,
			decodePlan[restores.RetainedDatabasePlan],
		},
		"terminate": {
			`{"alias":"orders","system":"7401","database":"shop","pid":4242,` +
				`"started":"2026-11-22T11:30:05.123456Z","since":"2026-11-22T11:30:05.123456Z","user":"shop",` +
				`"application":"support","client":"10.0.0.7"}`,
			decodePlan[databases.SessionSignalPlan],
		},
	} {
		if err := tt.read(json.RawMessage(tt.plan)); err != nil {
			t.Errorf("%s: error = %v, want none", name, err)
		}
	}
}

func decodePlan[P any](body json.RawMessage) error {
	_, err := command.DecodePlanOfSameVersion[P](body)
	return err
}
