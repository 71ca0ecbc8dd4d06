package commands

var (
	HelpStartView = Tools.helpStartView
	IdentityView  = Tools{}.identityView
)
