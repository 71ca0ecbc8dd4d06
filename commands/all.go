package commands

import (
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/overview"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/queries"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops"
)

// All returns all commands, ready to parse what people type. It panics if a declaration is incomplete.
func All(t Tools) parse.CommandSet { return NewSet(t, List(t)) }

// NewSet returns these commands and their help, ready to parse what people type.
func NewSet(t Tools, list []command.Command) parse.CommandSet {
	var set parse.CommandSet
	help := helpCommand(t, func() []command.CommandInfo { return set.Commands() })
	withButtons := ops.Map(append([]command.Command{help}, list...), t.Rows.WithStatementButtons)
	set = parse.NewCommandSet(t.Targets, t.Apps, ops.Map(withButtons, t.Overview.WithPresentProblems))
	return set
}

// List returns all commands except help. Add a new one here, or to listDatabaseCommands.
func List(t Tools) []command.Command {
	return append(listDatabaseCommands(t), []command.Command{
		whoamiCommand(t),

		overview.CheckCommand(t.Overview),
		overview.ErrorCauseCommand(t.Overview),
		overview.StatusCommand(t.Overview),

		migrations.AcceptDifferencesCommand(t.Migrations),
		migrations.BaselineCommand(t.Migrations),
		migrations.DeferUntilReleaseCommand(t.Migrations),
		migrations.DownCommand(t.Migrations),
		migrations.ForceCommand(t.Migrations),
		t.Queries.WithNewColumnGrants(migrations.GotoCommand(t.Migrations)),
		migrations.HistoryCommand(t.Migrations),
		migrations.PlanCommand(t.Migrations),
		migrations.ResolveCommand(t.Migrations),
		migrations.StatusCommand(t.Migrations),
		t.Queries.WithNewColumnGrants(migrations.UpCommand(t.Migrations)),

		rows.RestoreRowsCommand(t.Rows),
		rows.RunStatementCommand(t.Rows),
		rows.SeriesCommand(t.Rows),
		rows.UndoRowChangeCommand(t.Rows),

		queries.QueryCommand(t.Queries),
		queries.GrantColumnsCommand(t.Queries),

		backups.DeleteCommand(t.Backups),
		backups.KeepCommand(t.Backups),
		backups.ListCommand(t.Backups),
		backups.TakeBackupCommand(t.Backups),
		backups.StopKeepingBackupCommand(t.Backups),
		backups.ScheduleCommand(t.Backups),
		backups.ShowCommand(t.Backups),
		backups.VerifyCommand(t.Backups),

		restores.StateBeforeLossCommand(t.Restores),
		restores.RestoreIntoCommand(t.Restores),
		restores.RestoreOverCommand(t.Restores),
		restores.DropReplacedDatabaseCommand(t.Restores),
		restores.RestoreUndoCommand(t.Restores),
		restores.DeleteTemporaryCopyCommand(t.Restores),
		restores.RewindLiveCommand(t.Restores),
		restores.CreateTemporaryCopyCommand(t.Restores),

		requests.AuditTrailCommand(t.Requests),
		requests.CreateAgentTokenCommand(t.Requests),
		requests.ListAgentTokensCommand(t.Requests),
		requests.RevokeAgentTokenCommand(t.Requests),
		requests.ApprovalsCommand(t.Requests),
		requests.RequestCommand(t.Requests),
		requests.RequestsCommand(t.Requests),

		releases.BranchesCommand(t.Releases),
		releases.BranchesDeleteCommand(t.Releases),
		releases.DeployListCommand(t.Releases),
		releases.DeployPromoteCommand(t.Releases),
		releases.DeployRollbackCommand(t.Releases),
		releases.EnvCommand(t.Releases),
		releases.SetWaitForMigrationsCommand(t.Releases),

		incidents.HealthCommand(t.Incidents),
		incidents.LogsCommand(t.Incidents),
		incidents.TimelineCommand(t.Incidents),
		incidents.AlarmStatusCommand(t.Incidents),
	}...)
}

func listDatabaseCommands(t Tools) []command.Command {
	reader := t.Reader
	return []command.Command{
		databases.ActivityCommand(reader.Activity),
		databases.BloatCommand(reader),
		databases.CancelQueryCommand(t.Signaller),
		databases.ConnectionsCommand(reader.Connections),
		databases.DiagnoseCommand(t.Diagnoser.Diagnose, t.Diagnoser.DiagnoseAddressNetwork, t.Servers.StatusPages, t.Targets),
		databases.ExplainCommand(t.Explainer.Explain),
		databases.ExtensionsCommand(reader),
		databases.IndexesCommand(reader.FindIndexProblems),
		databases.LocksCommand(reader.Locks),
		databases.PingCommand(t.Servers),
		databases.RedisCommand(t.Servers),
		databases.ReplicationCommand(reader.Replication),
		databases.SettingsCommand(reader.Settings),
		databases.SetupCommand(reader.CheckSetup, t.Databases),
		databases.SizesCommand(reader.Sizes, reader.DatabaseSizes),
		databases.SlowStatementsCommand(reader.SlowStatements, t.LoadMeter.ReadActivity, t.Explainer.Explain, t.Targets),
		databases.TablesCommand(reader.TableList, reader.Table),
		databases.TerminateSessionCommand(t.Signaller),
		databases.TrendsCommand(t.Servers.Trends),
		databases.VacuumCommand(reader.VacuumState),
	}
}
