package rds

import (
	"context"
	"errors"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/rest"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
)

// RestoreInPlace restores the data into a new server, or takes an existing copy, and gives that the name and so the address of the live
// server. Nothing happens to the live server before the names change, and until then the new server is a temporary copy. If the process
// dies between the two renames, ResumeRestore finishes the restore.
func (s *Server) RestoreInPlace(
	ctx context.Context, point restorepoint.Point, retainedName string, report restorepoint.ProgressFunc,
) error {
	state, err := s.readState(ctx)
	if err != nil {
		return err
	}
	if state.isSwappingNames() {
		if state.live.tagValue(retainedNameTag) != retainedName {
			return state.newSwapRunningError("")
		}
		return s.swapNames(ctx, state.liveName(), retainedName, state.live.tagValue(nextNameTag), report)
	}
	if serverIndex(state.copies, retainedName) >= 0 { // an earlier attempt has finished the restore
		return nil
	}
	next := point.Name
	if !restorepoint.IsCopyName(next) || serverIndex(state.copies, next) < 0 {
		// With a temporary name, dbbot deletes the copy after a day if the restore fails.
		next = strings.Replace(retainedName, "-kept-", "-look-", 1)
		if err := s.restoreCopy(ctx, state, point, next, report); err != nil {
			return err
		}
	}
	if err := s.applyLiveSettings(ctx, next, report); err != nil {
		return err
	}
	if err := s.tagLiveServer(ctx, next, retainedName, report); err != nil {
		return err
	}
	return s.swapNames(ctx, state.liveName(), retainedName, next, report)
}

// applyLiveSettings gives the next server those settings whose change takes long. It also proves that dbbot may change the server, while
// the live server still has its name.
func (s *Server) applyLiveSettings(ctx context.Context, replacementName string, report restorepoint.ProgressFunc) error {
	state, err := s.readState(ctx)
	if err != nil {
		return err
	}
	isMultiAZ := state.live.MultiAZ
	form := newActionForm("ModifyDBInstance", "DBInstanceIdentifier", replacementName, "ApplyImmediately", "true", "MultiAZ", strconv.FormatBool(isMultiAZ))
	if state.live.IsCluster {
		form = newActionForm("ModifyDBCluster", "DBClusterIdentifier", replacementName, "ApplyImmediately", "true", "CopyTagsToSnapshot", "true")
	}
	return s.changeSettings(ctx, replacementName, form, report, func(srv server) bool { return srv.IsCluster || srv.MultiAZ == isMultiAZ })
}

// changeSettings changes settings of the next server and waits until hasSettings returns true.
func (s *Server) changeSettings(
	ctx context.Context, replacementName string, form url.Values, report restorepoint.ProgressFunc, hasSettings func(server) bool,
) error {
	isRequested := false
	checkSettings := func(ctx context.Context) (restorepoint.ChangeStatus, error) {
		state, err := s.readState(ctx)
		i := serverIndex(state.copies, replacementName)
		switch {
		case err != nil:
			return restorepoint.ChangeNotSeen, err
		case i < 0:
			return restorepoint.ChangeNotSeen, &ops.Error{Message: "The copy to restore no longer exists.", Hint: "Request it again."}
		case !isRequested: // request the change even if it is unnecessary, so that Amazon refuses it before the names change
			isRequested = true
			return restorepoint.ChangeNotSeen, nil
		case !state.copies[i].isReady():
			return restorepoint.ChangeRunning, nil
		case hasSettings(state.copies[i]):
			return restorepoint.ChangeDone, nil
		}
		return restorepoint.ChangeNotSeen, nil
	}
	return s.runChange(ctx, report, form, restorepoint.Change{
		ResultName: "change", CanRepeat: true, Phase: "copying the settings of the live server", CheckProgress: checkSettings,
	})
}

// tagLiveServer stores in the live server's tags which name it will get and which server replaces it, so that ResumeRestore can finish the
// restore.
func (s *Server) tagLiveServer(ctx context.Context, replacementName, retainedName string, report restorepoint.ProgressFunc) error {
	state, err := s.readState(ctx)
	if err != nil {
		return err
	}
	form := addTags(newActionForm("AddTagsToResource", "ResourceName", state.live.ARN), tag{liveNameTag, state.liveName()},
		tag{createdAtTag, time.Now().UTC().Format(time.RFC3339)}, tag{retainedNameTag, retainedName}, tag{nextNameTag, replacementName})
	checkTags := func(ctx context.Context) (restorepoint.ChangeStatus, error) {
		state, err := s.readState(ctx)
		if err != nil || state.live.tagValue(retainedNameTag) != retainedName || state.live.tagValue(nextNameTag) != replacementName {
			return restorepoint.ChangeNotSeen, err
		}
		return restorepoint.ChangeDone, nil
	}
	return s.runChange(ctx, report, form, restorepoint.Change{
		ResultName: "mark", CanRepeat: true, Phase: "marking the live server", CheckProgress: checkTags,
	})
}

// swapNames gives the live server its retained name, and then the live name to the next server. Each step checks the present state first,
// so swapNames can continue after an interrupted attempt. If Amazon refuses the second step, swapNames reverses the first one.
func (s *Server) swapNames(ctx context.Context, liveName, retainedName, replacementName string, report restorepoint.ProgressFunc) error {
	state, err := s.readState(ctx)
	if err != nil {
		return err
	}
	kind := state.live.apiKind()
	err = s.runChange(ctx, report, buildRenameForm(kind, liveName, retainedName), restorepoint.Change{
		ResultName: "new name", CanRepeat: true,
		Phase: "renaming the live server: the database is unreachable for about 20 minutes",
		CheckProgress: func(ctx context.Context) (restorepoint.ChangeStatus, error) {
			state, err = s.readState(ctx)
			switch {
			case err != nil:
				return restorepoint.ChangeNotSeen, err
			case state.live.isLosingLiveName():
				return restorepoint.ChangeRunning, nil
			case state.isHalfRenamed || serverIndex(state.copies, retainedName) >= 0:
				return restorepoint.ChangeDone, nil
			}
			return restorepoint.ChangeNotSeen, nil
		},
	})
	if err != nil {
		return err
	}
	if i := serverIndex(state.copies, replacementName); state.isHalfRenamed && i >= 0 {
		if form := state.buildMemberSettingsForm(state.copies[i]); form != nil {
			err = s.changeSettings(ctx, replacementName, form, report, func(srv server) bool { return state.buildMemberSettingsForm(srv) == nil })
		}
	}
	if err == nil {
		err = s.runChange(ctx, report, state.buildTakeLiveNameForm(replacementName), restorepoint.Change{
			ResultName: "new name", CanRepeat: true,
			Phase: "giving its name to the restored server", CheckProgress: s.newLiveNameCheck(replacementName),
		})
	}
	if err == nil || errors.Is(err, ops.ErrOutcomeUnclear) { // ResumeRestore continues if the outcome is unclear
		return err
	}
	reverseErr := s.runChange(ctx, report, buildRenameForm(kind, retainedName, liveName), restorepoint.Change{
		ResultName: "old name", CanRepeat: true,
		Phase: "giving the live server its name again", CheckProgress: s.newLiveNameCheck(retainedName),
	})
	if reverseErr != nil {
		message := "The live server of " + ops.PrintableName(liveName) + " is called " + retainedName +
			" now, and Amazon refuses to rename it back. Rename it in the RDS console."
		return restorepoint.Change{ConsoleHint: consoleHint}.NewUnclearError(message, err)
	}
	return &ops.Error{
		Message: "Nothing was restored: Amazon refused to rename the copy.",
		Hint:    "The live database has its name again. " + ops.ErrorMessageWithHint(err, ""),
		Cause:   err,
	}
}

// newLiveNameCheck returns a function that checks whether a server with the live name exists again. oldName is the name of the server that
// gets the live name.
func (s *Server) newLiveNameCheck(oldName string) func(context.Context) (restorepoint.ChangeStatus, error) {
	return func(ctx context.Context) (restorepoint.ChangeStatus, error) {
		state, err := s.readState(ctx)
		i := serverIndex(state.copies, oldName)
		switch {
		case err != nil:
			return restorepoint.ChangeNotSeen, err
		case !state.isHalfRenamed && state.live.isReady():
			return restorepoint.ChangeDone, nil
		case !state.isHalfRenamed || i < 0 || state.copies[i].isBeingRenamed():
			return restorepoint.ChangeRunning, nil
		}
		return restorepoint.ChangeNotSeen, nil
	}
}

// ResumeRestore continues a restore whose process died between the two renames. It sends the next request that the restore needs, and
// returns without waiting for its end. If Amazon refuses, the server with the present data gets the live name back. Without an interrupted
// restore, ResumeRestore only reads.
func (s *Server) ResumeRestore(ctx context.Context) error {
	state, err := s.readState(ctx)
	if err != nil || !state.isHalfRenamed {
		return err
	}
	next := state.copies[serverIndex(state.copies, state.live.tagValue(nextNameTag))]
	if next.isBeingRenamed() || state.live.isBeingRenamed() {
		return nil
	}
	form := state.buildMemberSettingsForm(next)
	if form == nil {
		form = state.buildTakeLiveNameForm(next.ID)
	}
	err = s.sendChange(ctx, form)
	mayStillSucceed := isBusy(err) || errors.Is(err, rest.ErrAnswerLost) || errors.Is(err, ops.ErrUnavailable)
	if err == nil || mayStillSucceed { // the next call of ResumeRestore checks the result
		return nil
	}
	return errors.Join(err, s.sendChange(ctx, buildRenameForm(state.live.apiKind(), state.live.ID, state.liveName())))
}

// buildMemberSettingsForm returns the request that prepares the instance in an Aurora cluster that is about to become live, or nil if nothing is
// left to do. The instance becomes public if the live one was. It also loses its name of a temporary copy, because dbbot and people may
// delete those. This happens as late as possible, because a temporary copy must not be public, and because a new name restarts the
// instance.
func (s serverState) buildMemberSettingsForm(replacement server) url.Values {
	if !s.live.isAurora() || len(s.live.Members) == 0 || len(replacement.Members) == 0 {
		return nil
	}
	liveMember, nextMember := s.live.Members[0], replacement.Members[0]
	form := newActionForm("ModifyDBInstance", "DBInstanceIdentifier", nextMember.ID, "ApplyImmediately", "true",
		"PubliclyAccessible", strconv.FormatBool(liveMember.IsPublic))
	if restorepoint.IsCopyName(nextMember.ID) {
		name := s.liveName() + strings.TrimPrefix(s.live.tagValue(retainedNameTag), "dbbot-kept")
		form.Set("NewDBInstanceIdentifier", strings.TrimRight(name[:min(len(name), maxNameLength)], "-"))
	} else if liveMember.IsPublic == nextMember.IsPublic {
		return nil
	}
	return form
}

// buildTakeLiveNameForm returns the request that gives a server the live name, and the settings that only the live server has.
func (s serverState) buildTakeLiveNameForm(replacementName string) url.Values {
	form := buildRenameForm(s.live.apiKind(), replacementName, s.liveName())
	form.Set("DeletionProtection", strconv.FormatBool(s.live.IsProtected))
	if !s.live.IsCluster {
		form.Set("PubliclyAccessible", strconv.FormatBool(s.live.IsPublic))
	}
	return form
}

// buildRenameForm returns the request that renames a server immediately.
func buildRenameForm(kind, oldName, newName string) url.Values {
	return newActionForm("Modify"+kind, kind+"Identifier", oldName, "New"+kind+"Identifier", newName, "ApplyImmediately", "true")
}

func (s serverState) newSwapRunningError(consequence string) error {
	return &ops.Error{
		Message: "Amazon is already restoring other data over " + ops.PrintableName(s.liveName()) + "." + consequence,
		Hint:    "Try again in half an hour.",
	}
}
