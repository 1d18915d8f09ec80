# Fish completion for orbit. Load it with: orbit completion fish | source
complete --command orbit --no-files --arguments '(orbit __complete (commandline --current-process --cut-at-cursor | string collect) 2>/dev/null)'
