package rds

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/rest"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
)

// EnsureCanRestoreNow returns the present time, which is enough if Amazon keeps backups. Otherwise it creates a snapshot.
func (s *Server) EnsureCanRestoreNow(
	ctx context.Context, snapshotName string, now time.Time, report restorepoint.ProgressFunc,
) (restorepoint.Point, error) {
	state, err := s.readState(ctx)
	if err != nil {
		return restorepoint.Point{}, err
	}
	live := state.live
	if live.RetentionDays > 0 {
		return restorepoint.Point{At: now, ExpiresAt: now.Add(time.Duration(live.RetentionDays) * 24 * time.Hour)}, nil
	}
	form := newActionForm("CreateDBSnapshot", "DBInstanceIdentifier", live.ID, "DBSnapshotIdentifier", snapshotName)
	if live.IsCluster {
		form = newActionForm("CreateDBClusterSnapshot", "DBClusterIdentifier", live.ID, "DBClusterSnapshotIdentifier", snapshotName)
	}
	var point restorepoint.Point
	checkSnapshot := func(ctx context.Context) (restorepoint.ChangeStatus, error) {
		snapshots, err := s.listSnapshots(ctx, live)
		i := slices.IndexFunc(snapshots, func(snap snapshot) bool { return snap.ID == snapshotName })
		switch {
		case err != nil || i < 0:
			return restorepoint.ChangeNotSeen, err
		case snapshots[i].Status == "failed":
			return restorepoint.ChangeFailed, nil
		case snapshots[i].Status != statusAvailable:
			return restorepoint.ChangeRunning, nil
		}
		point = restorepoint.Point{Name: snapshotName, At: snapshots[i].CreatedAt.UTC()}
		return restorepoint.ChangeDone, nil
	}
	err = s.runChange(ctx, report, addTags(form, tag{liveNameTag, live.ID}), restorepoint.Change{
		ResultName: "snapshot", Phase: "creating a snapshot at Amazon (takes minutes)",
		CheckProgress: checkSnapshot,
	})
	return point, err
}

// CreateCopy restores earlier data into a new server. Only clients in the server's network can connect to it.
func (s *Server) CreateCopy(ctx context.Context, point restorepoint.Point, name string, report restorepoint.ProgressFunc) error {
	state, err := s.readState(ctx)
	if err != nil {
		return err
	}
	if state.isSwappingNames() {
		return state.newSwapRunningError("")
	}
	return s.restoreCopy(ctx, state, point, name, report)
}

func (s *Server) restoreCopy(
	ctx context.Context, state serverState, point restorepoint.Point, name string, report restorepoint.ProgressFunc,
) error {
	var form url.Values
	if serverIndex(state.copies, name) < 0 {
		var err error
		form, err = s.waitAndBuildRestoreForm(ctx, state, point, name, report)
		if err != nil {
			return err
		}
	}
	isListed := func(server) bool { return true }
	err := s.runChange(ctx, report, form, restorepoint.Change{
		ResultName: "copy", Phase: "restoring at Amazon (takes from ten minutes to hours)",
		CheckProgress: s.checkCopy(name, isListed),
	})
	live := state.live
	if err != nil || !live.isAurora() {
		return err
	}
	instanceForm := newActionForm("CreateDBInstance", "DBInstanceIdentifier", name+"-1",
		"DBClusterIdentifier", name, "Engine", live.Engine, "PubliclyAccessible", "false")
	if len(live.Members) > 0 {
		instanceForm.Set("DBInstanceClass", live.Members[0].Class)
		instanceForm.Set("DBParameterGroupName", live.Members[0].ParameterGroup)
	}
	hasInstance := func(cluster server) bool { return len(cluster.Members) > 0 }
	return s.runChange(ctx, report, instanceForm, restorepoint.Change{
		ResultName: "instance", Phase: "starting an instance for the copy",
		CheckProgress: s.checkCopy(name, hasInstance),
	})
}

// checkCopy returns a function that checks whether a copy is ready. The change has not started before hasAppeared returns true.
func (s *Server) checkCopy(name string, hasAppeared func(server) bool) func(context.Context) (restorepoint.ChangeStatus, error) {
	return func(ctx context.Context) (restorepoint.ChangeStatus, error) {
		state, err := s.readState(ctx)
		i := serverIndex(state.copies, name)
		switch {
		case err != nil || i < 0:
			return restorepoint.ChangeNotSeen, err
		case state.copies[i].isBroken():
			return restorepoint.ChangeFailed, nil
		case !hasAppeared(state.copies[i]):
			return restorepoint.ChangeNotSeen, nil
		case !state.copies[i].isReady():
			return restorepoint.ChangeRunning, nil
		}
		return restorepoint.ChangeDone, nil
	}
}

// waitAndBuildRestoreForm returns the request that restores a point into a new server. The new server gets the settings of the live one, but is never
// public.
func (s *Server) waitAndBuildRestoreForm(
	ctx context.Context, state serverState, point restorepoint.Point, name string, report restorepoint.ProgressFunc,
) (form url.Values, err error) {
	live := state.live
	snapshots, err := s.listRestorePoints(ctx, live)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(snapshots, func(snap restorepoint.Point) bool { return point.Name != "" && snap.Name == point.Name }) {
		form = newActionForm("RestoreDBInstanceFromDBSnapshot", "DBInstanceIdentifier", name, "DBSnapshotIdentifier", point.Name)
		if live.IsCluster {
			form = newActionForm("RestoreDBClusterFromSnapshot", "DBClusterIdentifier", name, "SnapshotIdentifier", point.Name, "Engine", live.Engine)
		}
		return live.addLiveSettings(form), nil
	}
	past, err := s.ReadHistory(ctx)
	if err == nil {
		err = s.waitTimes.WaitUntilStored(ctx, report, "Amazon", past, point.At, s.ReadHistory)
	}
	if err != nil {
		return nil, err
	}
	moment := point.At.UTC().Format("2006-01-02T15:04:05Z")
	form = newActionForm("RestoreDBInstanceToPointInTime",
		"SourceDBInstanceIdentifier", live.ID, "TargetDBInstanceIdentifier", name, "RestoreTime", moment)
	if live.IsCluster {
		form = newActionForm("RestoreDBClusterToPointInTime",
			"SourceDBClusterIdentifier", live.ID, "DBClusterIdentifier", name, "RestoreToTime", moment)
	}
	return live.addLiveSettings(form), nil
}

// minTunableStorageGiB is the size from which gp3 storage for PostgreSQL can have more than the minimum performance
// (https://docs.aws.amazon.com/AmazonRDS/latest/UserGuide/CHAP_Storage.html).
const minTunableStorageGiB = 400

// addLiveSettings adds the network and the settings of the live server s to the request for a new one. Otherwise Amazon would choose
// defaults.
func (s server) addLiveSettings(form url.Values) url.Values {
	set := func(name, value string) {
		if value != "" {
			form.Set(name, value)
		}
	}
	set("Port", s.Port)
	set("DBSubnetGroupName", s.SubnetGroup)
	addListMembers(form, "VpcSecurityGroupIds.VpcSecurityGroupId", s.SecurityGroups)
	addListMembers(form, "EnableCloudwatchLogsExports.member", s.LogExports)
	set("DeletionProtection", "false")
	set("CopyTagsToSnapshot", "true")
	set("EnableIAMDatabaseAuthentication", strconv.FormatBool(s.HasIAMLogin))
	switch { // without these parameters, Amazon chooses the minimum
	case s.StorageType == "aurora-iopt1":
		set("StorageType", s.StorageType)
	case strings.HasPrefix(s.StorageType, "io"):
		set("StorageType", s.StorageType)
		set("Iops", s.IOPS)
	case s.StorageType == "gp3":
		set("StorageType", s.StorageType)
		if !s.IsCluster && s.StorageGiB >= minTunableStorageGiB { // smaller storage always has the minimum, and Amazon refuses these parameters
			set("Iops", s.IOPS)
			set("StorageThroughput", s.Throughput)
		}
	}
	switch {
	case !s.IsCluster:
		set("DBParameterGroupName", s.ParameterGroup)
		set("CACertificateIdentifier", s.CertificateAuthority)
		if form.Has("RestoreTime") { // Amazon refuses this parameter for snapshots
			set("MaxAllocatedStorage", s.MaxStorageGiB)
		}
		set("PubliclyAccessible", "false")
	case s.isAurora():
		set("DBClusterParameterGroupName", s.ParameterGroup)
		set("ServerlessV2ScalingConfiguration.MinCapacity", s.MinCapacity)
		set("ServerlessV2ScalingConfiguration.MaxCapacity", s.MaxCapacity)
	default: // Amazon creates three instances itself
		set("DBClusterParameterGroupName", s.ParameterGroup)
		set("DBClusterInstanceClass", s.Class)
		set("PubliclyAccessible", "false")
	}
	return addTags(form, tag{liveNameTag, s.ID}, tag{createdAtTag, time.Now().UTC().Format(time.RFC3339)})
}

// DeleteCopy requests the deletion of a server that dbbot created. The deletion is final, and DeleteCopy does not wait for its end.
func (s *Server) DeleteCopy(ctx context.Context, name string) error {
	if !restorepoint.IsCopyName(name) {
		return &ops.Error{
			Message: "“" + ops.PrintableName(name) + "” is not a copy from dbbot, so dbbot does not delete it.",
			Hint:    "You can delete it in the RDS console.",
		}
	}
	state, err := s.readState(ctx)
	i := serverIndex(state.copies, name)
	if err != nil || i < 0 {
		return err
	}
	if state.isSwappingNames() {
		return state.newSwapRunningError(" Nothing was deleted.")
	}
	kind := state.live.apiKind()
	form := newActionForm("Delete"+kind, kind+"Identifier", name, "SkipFinalSnapshot", "true", "DeleteAutomatedBackups", "true")

	if state.live.isAurora() { // Amazon deletes a cluster only after a deletion request for each instance in it
		for _, member := range state.copies[i].Members {
			if member.Status == "deleting" {
				continue
			}
			err := s.sendChange(ctx, newActionForm("DeleteDBInstance", "DBInstanceIdentifier", member.ID))
			if err != nil && !errors.Is(err, rest.ErrAnswerLost) {
				return err
			}
		}
	}
	err = s.sendChange(ctx, form)
	if errors.Is(err, rest.ErrAnswerLost) {
		latest, readErr := s.readState(ctx)
		if readErr == nil && serverIndex(latest.copies, name) < 0 {
			return nil
		}
	}
	return err
}

const consoleHint = "To see the progress, open the RDS console."

// runChange requests a change with a form. c has the names of the change, and checks its progress.
func (s *Server) runChange(ctx context.Context, report restorepoint.ProgressFunc, form url.Values, c restorepoint.Change) error {
	c.Service, c.ConsoleHint, c.IsBusy = "Amazon", consoleHint, isBusy
	c.RequestChange = func(ctx context.Context) error {
		err := s.sendChange(ctx, form)
		if strings.Contains(refusalCode(err), "AlreadyExists") { // an earlier attempt has created it
			return nil
		}
		return err
	}
	return s.waitTimes.RunChange(ctx, report, c)
}
