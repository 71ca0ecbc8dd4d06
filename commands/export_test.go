package commands

var (
	HelpParents   = helpParents
	HelpStartView = Tools.helpStartView
	IdentityView  = Tools{}.identityView
)
