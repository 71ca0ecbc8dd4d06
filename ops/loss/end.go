package loss

// EndRestored ends the loss of each table whose rows are back.
func (r *Record) EndRestored(isBack func(Backup, LostTable) bool) {
	for b, table := range r.listTables() {
		if table.IsOpen() && isBack(*b, *table) {
			table.RestoredAt = r.Now.UTC()
			b.End = End{By: "restore", Why: "its rows were restored"}
		}
	}
}
