package restorer

// The tests in package restorer_test use this private name.
var CheckMayReplace = checkMayReplace
