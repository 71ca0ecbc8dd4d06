package procedure

// The tests in package procedure_test use this private name.
var CheckMayReplace = checkMayReplace
