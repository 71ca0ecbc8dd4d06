# The judge's own app: it has no users:read, so that a missing scope can be seen.
display_information:
  name: judge
features:
  bot_user:
    display_name: judge
  app_home:
    home_tab_enabled: true
    messages_tab_enabled: true
  slash_commands:
    - command: /judge
      description: Do what the judge asks
      should_escape: true
oauth_config:
  scopes:
    bot: [app_mentions:read, chat:write, commands, files:write]
settings:
  event_subscriptions:
    bot_events: [app_home_opened, app_mention]
  interactivity:
    is_enabled: true
  socket_mode_enabled: true
