package swap

// The tests in package swap_test use this private name.
var CheckMayReplace = checkMayReplace
