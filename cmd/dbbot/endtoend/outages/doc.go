// Package outages has only tests. They let databases and services fail, and check the alarms. Read
// service_outages_test.go first.
package outages
