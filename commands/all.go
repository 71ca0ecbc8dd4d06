package commands

import (
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/overview"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
)

// newCommands lists all commands. Add a new one here, or to newDatabaseCommands.
func newCommands(t Tools) []command.Command {
	s := t.SplitBySubject()
	return append(newDatabaseCommands(t, s.Databases), []command.Command{
		helpCommand(t),
		whoamiCommand(t),

		overview.CheckCommand(s.Overview),
		overview.ErrorCauseCommand(s.Overview),
		overview.StatusCommand(s.Overview),

		migrations.AcceptDifferencesCommand(s.Migrations),
		migrations.BaselineCommand(s.Migrations),
		migrations.DeferUntilReleaseCommand(s.Migrations),
		migrations.DownCommand(s.Migrations),
		migrations.ForceCommand(s.Migrations),
		migrations.GotoCommand(s.Migrations),
		migrations.HistoryCommand(s.Migrations),
		migrations.PlanCommand(s.Migrations),
		migrations.ResolveCommand(s.Migrations),
		migrations.StatusCommand(s.Migrations),
		migrations.UpCommand(s.Migrations),
		migrations.RestoreRowsCommand(s.Migrations),
		migrations.RunStatementCommand(s.Migrations),
		migrations.SeriesCommand(s.Migrations),
		migrations.UndoRowChangeCommand(s.Migrations),

		backups.StateBeforeLossCommand(s.Backups),
		backups.DeleteCommand(s.Backups),
		backups.KeepCommand(s.Backups),
		backups.ListCommand(s.Backups),
		backups.TakeBackupCommand(s.Backups),
		backups.StopKeepingBackupCommand(s.Backups),
		backups.ScheduleCommand(s.Backups),
		backups.ShowCommand(s.Backups),
		backups.VerifyCommand(s.Backups),
		backups.RestoreIntoCommand(s.Backups),
		backups.RestoreOverCommand(s.Backups),
		backups.DropReplacedDatabaseCommand(s.Backups),
		backups.RestoreUndoCommand(s.Backups),
		backups.DeleteTemporaryCopyCommand(s.Backups),
		backups.RewindLiveCommand(s.Backups),
		backups.CreateTemporaryCopyCommand(s.Backups),

		requests.AuditTrailCommand(s.Requests),
		requests.CreateAgentTokenCommand(s.Requests),
		requests.ListAgentTokensCommand(s.Requests),
		requests.RevokeAgentTokenCommand(s.Requests),
		requests.ApprovalsCommand(s.Requests),
		requests.RequestCommand(s.Requests),
		requests.RequestsCommand(s.Requests),

		releases.BranchesCommand(s.Releases),
		releases.BranchesDeleteCommand(s.Releases),
		releases.DeployListCommand(s.Releases),
		releases.DeployPromoteCommand(s.Releases),
		releases.DeployRollbackCommand(s.Releases),
		releases.EnvCommand(s.Releases),
		releases.SetWaitForMigrationsCommand(s.Releases),

		incidents.HealthCommand(s.Incidents),
		incidents.LogsCommand(s.Incidents),
		incidents.TimelineCommand(s.Incidents),
		incidents.AlarmStatusCommand(s.Incidents),
	}...)
}

func newDatabaseCommands(t Tools, servers databases.Tools) []command.Command {
	return []command.Command{
		databases.ActivityCommand(t.Reader),
		databases.BloatCommand(t.Reader),
		databases.CancelQueryCommand(t.Sessions),
		databases.ConnectionsCommand(t.Reader),
		databases.DiagnoseCommand(t.Reader, t.StatusPages, t.Targets),
		databases.ExplainCommand(t.Reader),
		databases.ExtensionsCommand(t.Reader),
		databases.IndexesCommand(t.Reader),
		databases.LocksCommand(t.Reader),
		databases.PingCommand(servers),
		databases.RedisCommand(servers),
		databases.ReplicationCommand(t.Reader),
		databases.SettingsCommand(t.Reader),
		databases.SetupCommand(t.Reader, t.Databases),
		databases.SizesCommand(t.Reader),
		databases.SlowStatementsCommand(t.Reader, t.Targets),
		databases.TablesCommand(t.Reader),
		databases.TerminateSessionCommand(t.Sessions),
		databases.TrendsCommand(t.Trends),
		databases.VacuumCommand(t.Reader),
	}
}

// All returns all commands, ready to parse what people type. It panics if a declaration is incomplete.
func All(t Tools) parse.CommandSet {
	var set parse.CommandSet
	t.declarations = func() []command.CommandInfo { return set.Commands() }
	withButtons := ops.Map(newCommands(t), t.SplitBySubject().Migrations.WithStatementButtons)
	set = parse.NewCommandSet(t.Targets, t.Apps, withButtons)
	return set
}

func init() {
	command.DeclareCommands(func() []command.CommandInfo {
		return ops.Map(newCommands(Tools{}), func(c command.Command) command.CommandInfo { return c.CommandInfo })
	})
}
