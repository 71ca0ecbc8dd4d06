package pgtest

import "github.com/jackc/pgx/v5/pgconn"

// NewServerError is for the tests of packages that may not import the driver.
func NewServerError(sqlState string) error { return &pgconn.PgError{Code: sqlState} }
