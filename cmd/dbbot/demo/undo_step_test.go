package demo

import "github.com/dbbot/dbbot/cmd/dbbot/programtest"

// followUndoStep runs the sale, undoes it and reverts its commit.
func (b *browserPage) followUndoStep(log *programtest.LockedBuffer) {
	const (
		sql         = "UPDATE products SET price"
		migration   = "Request #8"
		undo        = "Request #9"
		freeTeapots = `teapot\s+0\.00`
	)

	b.openNextStep("Undo")
	b.pressAction("Merged teapot-sale")
	runPrintedCommand(b.T, log, "merge wrong prices")
	b.waitUntil(`!!` + findMessageJS(sql) + `?.innerText.includes("Can be undone for a week, with the old values")`)
	b.expectText(b.waitForMessage(sql), "Merged: ", "no long locks", "none fails")
	b.pressButtonOfStep(sql, "Request it")
	b.approveAsLee(migration)
	b.waitForMessage("“Take 20% off teapots” is live.")

	b.typeCommandOfStep()
	b.expectText(b.waitForMessage("3 rows from products"), freeTeapots)

	b.pressButtonOfStep(migration+" · succeeded", "Undo")
	b.confirmDialog()
	b.expectText(b.waitForMessage(undo+" · pending"), "old values to 54 rows of products")
	b.approveLossAsLee(undo)

	b.typeCommand("/db query SELECT count(*) AS priced FROM products WHERE price >= 4 shop")
	b.waitUntil(`/priced\s+600/.test(document.querySelector("#log").innerText)`)

	b.typeCommand("/db migrate status shop")
	b.expectText(b.waitForMessage("with request #9"), "Revert its commit")
	runPrintedCommand(b.T, log, "revert the prices")
	if evaluate[bool](b, `!!`+findMessageJS("Live code lacks a migration")) {
		b.Error("the undo has raised an alarm, although it has changed only rows")
	}
}
