package demo

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// The workload consists of the ordinary sessions of a small shop, and of three problems: a session that forgot its
// transaction, one that waits for that transaction, and a slow report. Each session is one goroutine with one connection,
// and ends with the context.

const (
	contestedRowID       = 17                     // the customer that two sessions change; later also an order
	transactionInterval  = 250 * time.Millisecond // between two transactions of a session, for hardly any load
	reconnectDelay       = time.Second
	ordersByDayMigration = 5
	maxCartRows          = 500 // limits the table that the workload fills, however long the demo runs
	reportSeconds        = 90  // duration of the slow report, which sleeps to save the processor
)

// clientSession is a connection to a database. work runs until it fails or until the session ends.
type clientSession struct {
	applicationName, database string
	work                      func(ctx context.Context, conn *pgx.Conn) error
}

func (d *demoShop) clientSessions() []clientSession {
	return []clientSession{
		{"storefront", "shop", repeatWork(queryCustomerOrders)},
		{"storefront", "shop", repeatWork(queryCustomerOrders)},
		{"storefront", "shop", stayIdle},
		{"storefront", "shop", stayIdle},
		{"checkout", "shop", repeatWork(simulatePurchase)},
		{"checkout", "shop", repeatWork(simulatePurchase)},
		{"support-console", "shop", leaveCustomerLocked},
		{"support-console", "shop", d.leaveOrderLocked},
		{"warehouse", "shop", simulateLockWait},
		{"weekly-report", "shop", repeatWork(simulateSlowReport)},
		{"dashboard", "reporting", repeatWork(querySalesChart)},
		{"dashboard", "reporting", stayIdle},
	}
}

// keepClientSessionsRunning keeps all sessions going until ctx ends, and returns when the last one is closed.
func (d *demoShop) keepClientSessionsRunning(ctx context.Context) {
	var group sync.WaitGroup
	for _, session := range d.clientSessions() {
		group.Go(func() {
			for ctx.Err() == nil {
				_ = d.runSession(ctx, session) // the server restarts, or somebody cancels the session from Slack
				ops.Sleep(ctx, reconnectDelay)
			}
		})
	}
	group.Wait()
}

func (d *demoShop) runSession(ctx context.Context, session clientSession) error {
	cfg, err := pgx.ParseConfig(d.databaseURL(d.ownerRole, session.database).Reveal())
	if err != nil {
		return err
	}
	cfg.RuntimeParams["application_name"] = session.applicationName
	conn, err := pgx.ConnectConfig(ctx, cfg)
	if err != nil {
		return err
	}
	defer connect.Close(conn)
	return session.work(ctx, conn)
}

func repeatWork(work func(context.Context, *pgx.Conn) error) func(context.Context, *pgx.Conn) error {
	return func(ctx context.Context, conn *pgx.Conn) error {
		for ctx.Err() == nil {
			if err := work(ctx, conn); err != nil {
				return err
			}
			ops.Sleep(ctx, transactionInterval/2+rand.N(transactionInterval))
		}
		return nil
	}
}

// stayIdle waits for a notification that never comes, until ctx ends or somebody terminates the session.
func stayIdle(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.WaitForNotification(ctx)
	return err
}

func queryCustomerOrders(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, `SELECT o.id, o.status, i.quantity, p.name FROM orders o
		JOIN order_items i ON i.order_id = o.id JOIN products p ON p.id = i.product_id WHERE o.customer_id = $1`, 1+rand.IntN(20000))
	return err
}

// simulatePurchase orders a product. One purchase in twenty is declined and rolled back.
func simulatePurchase(ctx context.Context, conn *pgx.Conn) error {
	tx, err := conn.Begin(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback(context.WithoutCancel(ctx)) }() // does nothing after a commit
	product := 1 + rand.IntN(600)
	if _, err := tx.Exec(ctx, `INSERT INTO carts (customer_id, product_id) VALUES ($1, $2)`, 1+rand.IntN(20000), product); err != nil {
		return err
	}
	if _, err := tx.Exec(ctx, `UPDATE products SET stock = CASE WHEN stock > 0 THEN stock - 1 ELSE 400 END WHERE id = $1`, product); err != nil {
		return err
	}
	if rand.IntN(20) == 0 {
		return tx.Rollback(ctx)
	}
	if _, err := tx.Exec(ctx, `DELETE FROM carts WHERE id <= (SELECT max(id) - $1 FROM carts)`, maxCartRows); err != nil {
		return err
	}
	return tx.Commit(ctx)
}

// emptyDroppedBasket does what the checkout of the bad release does. It fails, because the column no longer exists.
func emptyDroppedBasket(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, "UPDATE orders SET basket = NULL WHERE id = $1", 1+rand.IntN(60000))
	return err
}

// leaveCustomerLocked changes a customer and never commits. If somebody terminates the session, it does not return.
func leaveCustomerLocked(ctx context.Context, conn *pgx.Conn) error {
	return leaveTransactionOpen(ctx, conn, "UPDATE customers SET country = 'FR' WHERE id = $1")
}

func leaveTransactionOpen(ctx context.Context, conn *pgx.Conn, updateSQL string) error {
	if _, err := conn.Exec(ctx, "BEGIN"); err != nil {
		return err
	}
	if _, err := conn.Exec(ctx, updateSQL, contestedRowID); err != nil {
		return err
	}
	err := stayIdle(ctx, conn)
	<-ctx.Done()
	return err
}

// leaveOrderLocked locks an order once ordersByDay is merged, so that its migration finds the table in use.
func (d *demoShop) leaveOrderLocked(ctx context.Context, conn *pgx.Conn) error {
	for !d.isMigrationMerged(ordersByDayMigration) {
		if !ops.Sleep(ctx, transactionInterval) {
			return ctx.Err()
		}
	}
	return leaveTransactionOpen(ctx, conn, "UPDATE orders SET gift_note = 'For Ada' WHERE id = $1")
}

// simulateLockWait first gives leaveCustomerLocked time to lock the customer.
func simulateLockWait(ctx context.Context, conn *pgx.Conn) error {
	ops.Sleep(ctx, reconnectDelay)
	_, err := conn.Exec(ctx, "UPDATE customers SET country = 'DE' WHERE id = $1", contestedRowID)
	return err
}

// simulateSlowReport sorts more rows than fit into its memory, so that PostgreSQL writes temporary files, and then sleeps.
func simulateSlowReport(ctx context.Context, conn *pgx.Conn) error {
	if _, err := conn.Exec(ctx, "SET work_mem = '512kB'"); err != nil {
		return err
	}
	_, err := conn.Exec(ctx, `WITH best AS MATERIALIZED (SELECT order_id, quantity * unit_price AS worth FROM order_items ORDER BY worth DESC)
		SELECT count(*), pg_sleep($1) FROM best`, reportSeconds)
	return err
}

func querySalesChart(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, "SELECT day, sum(revenue) FROM daily_sales GROUP BY day ORDER BY day DESC LIMIT 30")
	return err
}
