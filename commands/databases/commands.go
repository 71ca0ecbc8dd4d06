package databases

import "github.com/dbbot/dbbot/commands/command"

// Commands returns the commands of this subject. Add a new one here.
func Commands(t Tools) []command.Command {
	return []command.Command{
		ActivityCommand(t.ReadActivity),
		BloatCommand(t.Querier),
		CancelQueryCommand(t.Sessions),
		ConnectionsCommand(t.ReadConnections),
		DiagnoseCommand(t.Diagnose, t.DiagnoseAddress, t.StatusPages, t.Targets),
		ExplainCommand(t.Explain),
		ExtensionsCommand(t.Querier),
		IndexesCommand(t.ReadIndexes),
		LocksCommand(t.ReadLocks),
		PingCommand(t),
		RedisCommand(t),
		ReplicationCommand(t.ReadReplication),
		SettingsCommand(t.ReadSettings),
		SetupCommand(t.CheckSetup, t.Databases),
		SizesCommand(t.ReadSizes, t.ReadDatabaseSizes),
		SlowStatementsCommand(t.ReadSlowStatements, t.ReadActivityWithLoad, t.Explain, t.Targets),
		TablesCommand(t.ReadTableList, t.ReadTable),
		TerminateSessionCommand(t.Sessions),
		TrendsCommand(t.Trends),
		VacuumCommand(t.ReadVacuumState),
	}
}
