package preflight

// The tests in package preflight_test use this private name.
var CompareTablesWithBackup = compareTablesWithBackup
