# The Slack app: api.slack.com/apps, Create New App, From a manifest, paste this.
# A test proves that every scope is used and that every Web API method the bot calls is covered.
_metadata:
  major_version: 1
  minor_version: 1
display_information:
  name: dbbot
  description: Check your PostgreSQL databases, and approve changes to them.
  long_description: >-
    Type /db status to see what is wrong with your databases. Request a migration, a restore or a rollback, and a teammate
    approves it with a button. The card shows exactly what will happen, who approved it, and the result. dbbot answers only
    full members of this workspace, and follows the policy of its operator.
  background_color: "#1f3a5f"
features:
  bot_user:
    display_name: dbbot
    always_online: true
  app_home:
    home_tab_enabled: true
    messages_tab_enabled: true            # private answers arrive there
    messages_tab_read_only_enabled: false # and commands can be typed there, with /db or without
  slash_commands:
    - command: /db
      description: Check a database, request a change, or get help
      usage_hint: "status | locks | migrate plan | help, or describe the problem"
      should_escape: true                # Slack sends ids of people and channels, which nobody can fake
oauth_config:
  scopes:
    bot:
      - app_mentions:read                # @dbbot in threads, where slash commands do not work
      - channels:history                 # reads an alert that somebody asks about, and finds unconfirmed posts …
      - channels:read                    # finds channels that other organisations can read …
      - chat:write                       # answers, shared messages, notices
      - commands                         # /db
      - files:write                      # long plans and tables, and the rows of a query as a file
      - groups:history                   # … in private channels, too …
      - groups:read                      # … in private channels, too
      - im:history                       # … and in direct messages to dbbot, where people can type commands
      - im:write                         # finds the channel for direct messages
      - usergroups:read                  # members of the groups in the policy
      - users:read                       # recognises guests, bots, deleted and external people
      - users:read.email                 # optional: finds the person who merged a migration
settings:
  event_subscriptions:
    bot_events:
      - app_home_opened
      - app_mention
      - channel_id_changed               # somebody shared a private channel with another organisation
      - message.im                       # direct messages to dbbot
  interactivity:
    is_enabled: true
  org_deploy_enabled: false
  socket_mode_enabled: true
  token_rotation_enabled: false
