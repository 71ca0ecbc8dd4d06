package preflight

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
)

func TestRestoreIsRefusedOrWarnedByCertaintyOfShortage(t *testing.T) {
	const size, unknown = 2 << 30, dbserver.UnknownSpace
	newRoom := func(free, freePlan int64, isLive bool) dbserver.Room {
		return dbserver.Room{FreeBytes: free, FreePlanBytes: freePlan, IsLiveServer: isLive}
	}
	for name, tt := range map[string]struct {
		room                dbserver.Room
		replacesLive        bool
		wantFault, wantWarn string
	}{
		"room":       {room: newRoom(2*size, unknown, true)},
		"no reserve": {room: newRoom(size, unknown, true), wantFault: "set restore_url"},
		"full, over": {
			room: newRoom(0, unknown, false), replacesLive: true, wantFault: "Free some space first",
		},
		"unseen disk":                   {room: newRoom(unknown, unknown, true), wantWarn: "cannot see"},
		"unseen disk of another server": {room: newRoom(unknown, unknown, false)},
		"free plan":                     {room: newRoom(unknown, 200e6, true), wantFault: "free plan"},
		"free plan, over": {
			room: newRoom(unknown, 200e6, true), replacesLive: true, wantWarn: "free plan",
		},
		"free plan of a new project": {room: newRoom(unknown, 200e6, false), wantWarn: "free plan"},
	} {
		preview := Plan{room: tt.room}
		preview.Current.NeededBytes = size
		preview.addSpaceShortage(tt.replacesLive)

		matches := func(got, want string) bool { return strings.Contains(got, want) && (got == "") == (want == "") }
		if !matches(strings.Join(preview.Faults, " "), tt.wantFault) || !matches(preview.SpaceWarning, tt.wantWarn) {
			t.Errorf("%s: faults = %q, warning = %q; want %q and %q", name, preview.Faults, preview.SpaceWarning,
				tt.wantFault, tt.wantWarn)
		}
	}
}

func TestSmallRestoreNamesUnknownRoomAndObeysStatedDisk(t *testing.T) {
	const size, unknown = 100 << 20, dbserver.UnknownSpace
	type disk = dbserver.StatedDisk
	for name, tt := range map[string]struct {
		disk                  *disk
		replacesLive          bool
		isRefused, hasWarning bool
	}{
		"unknown":             {hasWarning: true},
		"large":               {disk: &disk{FreeBytes: 20 * size, LogGrowthBytes: 10 * size}},
		"the log may fill it": {disk: &disk{FreeBytes: 5 * size, LogGrowthBytes: 9 * size}, hasWarning: true},
		"no room for the log": {disk: &disk{FreeBytes: 2 * size, LogGrowthBytes: 9 * size}, isRefused: true},
		"full, over":          {disk: &disk{}, replacesLive: true, hasWarning: true},
	} {
		room := dbserver.Room{FreeBytes: unknown, FreePlanBytes: unknown, StatedDisk: tt.disk, IsLiveServer: true}
		plan := Plan{room: room}
		plan.Current.NeededBytes = size
		plan.addSpaceShortage(tt.replacesLive)

		if plan.LacksSpace != tt.isRefused || strings.Contains(plan.SpaceWarning, "needs about") != tt.hasWarning {
			t.Errorf("%s: faults = %q, warning = %q", name, plan.Faults, plan.SpaceWarning)
		}
		if isVerified := room.DescribeShortageForVerification(size) == ""; isVerified != (name == "large") {
			t.Errorf("%s: a test restore runs = %t", name, isVerified)
		}
	}
}
