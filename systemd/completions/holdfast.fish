# SPDX-License-Identifier: Apache-2.0
function __holdfast_should_offer_completions_for_flags_or_options -a expected_commands
    set -l non_repeating_flags_or_options $argv[2..]
    set -l non_repeating_flags_or_options_absent 0
    set -l positional_index 0
    set -l commands
    __holdfast_parse_tokens
    test "$commands" = "$expected_commands"; and return $non_repeating_flags_or_options_absent
end

function __holdfast_should_offer_completions_for_positional -a expected_commands positional_index_comparison expected_positional_index
    set -l non_repeating_flags_or_options
    set -l non_repeating_flags_or_options_absent 0
    set -l positional_index 0
    set -l commands
    __holdfast_parse_tokens
    test "$commands" = "$expected_commands" -a \( "$positional_index" "$positional_index_comparison" "$expected_positional_index" \)
end

function __holdfast_parse_tokens -S
    set -l unparsed_tokens (__holdfast_tokens -pc)
    switch $unparsed_tokens[1]
    case 'holdfast'
        __holdfast_parse_subcommand 0 'socket=' 'password-file=' 'version' 'h/help'
        switch $unparsed_tokens[1]
        case 'generate'
            __holdfast_parse_subcommand -r 1 'cluster' 'maxmemory=' 'output=' 'tls' 'certificates=' 'update' 'replace=+' 'rotate-passwords' 'renew-certificates' 'recover=' 'version' 'h/help'
        case 'install'
            __holdfast_parse_subcommand 1 'force' 'version' 'h/help'
        case 'init'
            __holdfast_parse_subcommand -r 1 'sentinels=+' 'cluster=+' 'redis=' 'master=' 'output=' 'listen=' 'force' 'no-fast-failover' 'no-repoint-replicas' 'no-host-loss' 'no-avoid-slow-nodes' 'no-durability' 'no-exactly-once' 'redis-password-file=' 'redis-username=' 'sentinel-password-file=' 'sentinel-username=' 'tls' 'tls-ca-file=' 'tls-cert-file=' 'tls-key-file=' 'tls-server-name=' 'version' 'h/help'
        case 'config'
            __holdfast_parse_subcommand 0 'version' 'h/help'
            switch $unparsed_tokens[1]
            case 'check'
                __holdfast_parse_subcommand 1 'all' 'version' 'h/help'
            case 'show'
                __holdfast_parse_subcommand 0 'changed' 'json' 'socket=' 'password-file=' 'version' 'h/help'
            end
        case 'reload'
            __holdfast_parse_subcommand 0 'json' 'socket=' 'password-file=' 'version' 'h/help'
        case 'cluster'
            __holdfast_parse_subcommand 0 'version' 'h/help'
            switch $unparsed_tokens[1]
            case 'accept'
                __holdfast_parse_subcommand 0 'yes' 'socket=' 'password-file=' 'version' 'h/help'
            case 'migrate'
                __holdfast_parse_subcommand -r 1 'dry-run' 'config=' 'cluster-password-file=' 'cluster-username=' 'cluster-set=+' 'version' 'h/help'
            end
        case 'doctor'
            __holdfast_parse_subcommand 0 'json' 'socket=' 'password-file=' 'version' 'h/help'
        case 'version'
            __holdfast_parse_subcommand 0 'version' 'h/help'
        case 'status'
            __holdfast_parse_subcommand 0 'brief' 'wait-redundant=' 'json' 'socket=' 'password-file=' 'version' 'h/help'
        case 'top'
            __holdfast_parse_subcommand 0 'once' 'interval=' 'json' 'socket=' 'password-file=' 'version' 'h/help'
        case 'events'
            __holdfast_parse_subcommand 0 'follow' 'since=' 'count=' 'kind=' 'priority=' 'json' 'socket=' 'password-file=' 'version' 'h/help'
        case 'failovers'
            __holdfast_parse_subcommand 1 'json' 'socket=' 'password-file=' 'version' 'h/help'
        case 'clients'
            __holdfast_parse_subcommand 0 'json' 'socket=' 'password-file=' 'version' 'h/help'
        case 'ping'
            __holdfast_parse_subcommand 0 'live' 'json' 'socket=' 'password-file=' 'version' 'h/help'
        case 'report'
            __holdfast_parse_subcommand 0 'socket=' 'password-file=' 'version' 'h/help'
        case 'switchover'
            __holdfast_parse_subcommand 0 'force' 'now' 'yes' 'master=' 'slot=' 'spread' 'json' 'socket=' 'password-file=' 'version' 'h/help'
        case 'drill'
            __holdfast_parse_subcommand 0 'planned' 'report' 'yes' 'json' 'socket=' 'password-file=' 'version' 'h/help'
        case 'maintenance'
            __holdfast_parse_subcommand 1 'json' 'socket=' 'password-file=' 'version' 'h/help'
        case 'guard'
            __holdfast_parse_subcommand 0 'version' 'h/help'
            switch $unparsed_tokens[1]
            case 'install'
                __holdfast_parse_subcommand -r 1 'config=' 'version' 'h/help'
            case 'check'
                __holdfast_parse_subcommand -r 1 'config=' 'offline' 'version' 'h/help'
            case 'start'
                __holdfast_parse_subcommand 1 'config=' 'wait=' 'version' 'h/help'
            case 'stop'
                __holdfast_parse_subcommand 1 'config=' 'timeout=' 'version' 'h/help'
            end
        case 'sessions'
            __holdfast_parse_subcommand 0 'version' 'h/help'
            switch $unparsed_tokens[1]
            case 'list'
                __holdfast_parse_subcommand 1 'namespace=' 'json' 'socket=' 'password-file=' 'version' 'h/help'
            case 'show'
                __holdfast_parse_subcommand 0 'data' 'namespace=' 'json' 'socket=' 'password-file=' 'version' 'h/help'
            case 'kill'
                __holdfast_parse_subcommand 2 'namespace=' 'json' 'socket=' 'password-file=' 'version' 'h/help'
            case 'logout'
                __holdfast_parse_subcommand 1 'everybody' 'namespace=' 'json' 'socket=' 'password-file=' 'version' 'h/help'
            case 'stats'
                __holdfast_parse_subcommand 0 'from=' 'to=' 'failed=' 'user=' 'namespace=' 'json' 'socket=' 'password-file=' 'version' 'h/help'
            case 'sweep'
                __holdfast_parse_subcommand 0 'repair' 'remove' 'pattern=' 'database=' 'rate=' 'json' 'socket=' 'password-file=' 'version' 'h/help'
            case 'rekey'
                __holdfast_parse_subcommand 0 'plain' 'rate=' 'json' 'socket=' 'password-file=' 'version' 'h/help'
            case 'upgrade'
                __holdfast_parse_subcommand 0 'yes' 'rate=' 'json' 'socket=' 'password-file=' 'version' 'h/help'
            end
        case 'locks'
            __holdfast_parse_subcommand 0 'json' 'socket=' 'password-file=' 'version' 'h/help'
        case 'help'
            __holdfast_parse_subcommand -r 1 'version'
        end
    end
end

function __holdfast_tokens
    if test (string split -m 1 -f 1 -- . "$FISH_VERSION") -gt 3
        commandline --tokens-raw $argv
    else
        commandline -o $argv
    end
end

function __holdfast_parse_subcommand -S -a positional_count
    argparse -s r -- $argv
    set -l option_specs $argv[2..]
    set -l is_repeating_positional $_flag_r
    set -el _flag_r
    set -a commands $unparsed_tokens[1]
    set positional_index 0
    while true
        set -e unparsed_tokens[1]
        argparse -sn "$commands" $option_specs -- $unparsed_tokens 2> /dev/null
        set unparsed_tokens $argv
        set positional_index (math $positional_index + 1)
        for non_repeating_flag_or_option in $non_repeating_flags_or_options
            if set -ql "_flag_$(string replace -a - _ -- $non_repeating_flag_or_option)"
                set non_repeating_flags_or_options_absent 1
                break
            end
        end
        test (count $unparsed_tokens) -eq 0 -o \( -z "$is_repeating_positional" -a "$positional_index" -gt "$positional_count" \) && break
    end
end

function __holdfast_complete_directories
    set -l token (commandline -t)
    string match -- '*/' $token
    set -l subdirs $token*/
    printf %s\n $subdirs
end

function __holdfast_custom_completion
    set -x SAP_SHELL fish
    set -x SAP_SHELL_VERSION $FISH_VERSION
    set -l tokens (__holdfast_tokens -p)
    if test -z "$(__holdfast_tokens -t)"
        set -l index (count (__holdfast_tokens -pc))
        set tokens $tokens[..$index] \'\' $tokens[(math $index + 1)..]
    end
    command $tokens[1] $argv $tokens
end

complete -c 'holdfast' -f
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'generate' -d 'Write or update the files for a deployment on three Debian hosts.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'install' -d 'Apply a host\'s generated files to this host.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'init' -d 'Write a configuration file for your Redis deployment.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'config' -d 'Check a configuration file or show active settings.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'reload' -d 'Reload the configuration and show what changed.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'cluster' -d 'Migrate to a cluster, or choose the one that this host uses.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'doctor' -d 'Check the deployment and recommend fixes.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'version' -d 'Print the version of this command.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'status' -d 'Show the master, sentinels, replicas and traffic.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'top' -d 'Show live request rates, latencies and clients.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'events' -d 'Show the daemon\'s recent events, oldest first.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'failovers' -d 'Show timelines of recent failovers and outages.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'clients' -d 'List the processes connected to the daemon.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'ping' -d 'Check that the daemon is ready, for health checks.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'report' -d 'Print diagnostics for a bug report, without secrets.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'switchover' -d 'Promote a replica to master, for all hosts.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'drill' -d 'Run a real switchover and measure its impact.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'maintenance' -d 'Suspend fast failover for a while.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'guard' -d 'Make it safe to start and stop a Redis node.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'sessions' -d 'Inspect, revoke and maintain sessions.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'locks' -d 'List the locks that this host holds or waits for.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast" -eq 1' -fa 'help' -d 'Show subcommand help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast generate" cluster' -l 'cluster' -d 'Use a cluster of three shards instead of Sentinel, with three nodes on each host.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast generate" maxmemory' -l 'maxmemory' -d 'The memory limit of each Redis node. (default: 2gb)' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast generate" output' -l 'output' -d 'The directory to create or update.' -rfa '(__holdfast_complete_directories)'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast generate" tls' -l 'tls' -d 'Encrypt all connections, with certificates from a private CA.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast generate" certificates' -l 'certificates' -d 'Use TLS with your own ca.pem, IP.pem and IP.key from this directory.' -rfa '(__holdfast_complete_directories)'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast generate" update' -l 'update' -d 'Update an existing directory, and keep its secrets.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast generate"' -l 'replace' -d 'Replace a lost host. The addresses may be equal.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast generate" rotate-passwords' -l 'rotate-passwords' -d 'Replace every password.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast generate" renew-certificates' -l 'renew-certificates' -d 'Issue new certificates from the private CA.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast generate" recover' -l 'recover' -d 'Rebuild a lost directory from copies of the hosts\' records in this directory.' -rfa '(__holdfast_complete_directories)'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast generate" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast generate" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast install" -eq 1' -fa '(__holdfast_complete_directories)'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast install" force' -l 'force' -d 'Go on although other servers are unhealthy, or app hosts have old passwords.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast install" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast install" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init"' -l 'sentinels' -d 'Comma-separated sentinels, instead of <address>.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init"' -l 'cluster' -d 'Comma-separated cluster nodes, instead of <address>.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" redis' -l 'redis' -d 'A single Redis, instead of <address>.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" master' -l 'master' -d 'The master\'s name, if the sentinels monitor several.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" output' -l 'output' -d 'The file to write.' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" listen' -l 'listen' -d 'The socket for apps, if you run the daemon without systemd.' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" force' -l 'force' -d 'Update an existing file, with a backup. Repeat its login and TLS options.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" no-fast-failover' -l 'no-fast-failover' -d 'Leave crashes to the servers\' timeout. Implies --no-host-loss.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" no-repoint-replicas' -l 'no-repoint-replicas' -d 'Leave it to Sentinel to point replicas at a new master.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" no-host-loss' -l 'no-host-loss' -d 'Leave a lost host to the servers\' timeout.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" no-avoid-slow-nodes' -l 'no-avoid-slow-nodes' -d 'Wait for a slow replica, and keep a slow master.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" no-durability' -l 'no-durability' -d 'Acknowledge writes before the replicas have them.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" no-exactly-once' -l 'no-exactly-once' -d 'Reply UNCERTAIN to non-idempotent writes that a failover interrupts.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" redis-password-file' -l 'redis-password-file' -d 'A file with Redis\' password.' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" redis-username' -l 'redis-username' -d 'The ACL user for Redis.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" sentinel-password-file' -l 'sentinel-password-file' -d 'A file with the sentinels\' password.' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" sentinel-username' -l 'sentinel-username' -d 'The ACL user for the sentinels.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" tls' -l 'tls' -d 'Use TLS for the sentinels and Redis. Implied by rediss:// and the options below.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" tls-ca-file' -l 'tls-ca-file' -d 'The CA certificates to trust. (default: the system\'s)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" tls-cert-file' -l 'tls-cert-file' -d 'The client certificate.' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" tls-key-file' -l 'tls-key-file' -d 'The client certificate\'s key.' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" tls-server-name' -l 'tls-server-name' -d 'The name in the servers\' certificates.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast init" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast config" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast config" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast config" -eq 1' -fa 'check' -d 'Validate a configuration file.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast config" -eq 1' -fa 'show' -d 'Show the daemon\'s active settings and their sources.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast config check" -eq 1' -F
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast config check" all' -l 'all' -d 'Also list the settings that have their default value.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast config check" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast config check" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast config show" changed' -l 'changed' -d 'Omit the settings that have their default value.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast config show" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast config show" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast config show" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast config show" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast config show" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast reload" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast reload" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast reload" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast reload" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast reload" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast cluster" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast cluster" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast cluster" -eq 1' -fa 'accept' -d 'Switch this host to a rebuilt or new cluster.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast cluster" -eq 1' -fa 'migrate' -d 'Copy all data from the current master to a cluster.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast cluster accept" yes' -l 'yes' -d 'Do not ask for confirmation.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast cluster accept" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast cluster accept" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast cluster accept" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast cluster accept" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast cluster migrate" dry-run' -l 'dry-run' -d 'Report what would be copied and what prevents it. Safe while apps run.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast cluster migrate" config' -l 'config' -d 'The configuration that names the source. (default: the daemon\'s)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast cluster migrate" cluster-password-file' -l 'cluster-password-file' -d 'A file with the cluster\'s password. (default: the configured login)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast cluster migrate" cluster-username' -l 'cluster-username' -d 'The ACL user for the cluster.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast cluster migrate"' -l 'cluster-set' -d 'Override redis.addressMap or a redis.tls.* setting for the cluster. Can be repeated.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast cluster migrate" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast cluster migrate" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast doctor" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast doctor" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast doctor" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast doctor" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast doctor" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast version" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast version" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast status" brief' -l 'brief' -d 'Print a one-line summary.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast status" wait-redundant' -l 'wait-redundant' -d 'Wait up to this long until service would survive the loss of any one host, or exit with 1.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast status" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast status" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast status" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast status" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast status" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast top" once' -l 'once' -d 'Print one screen and exit.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast top" interval' -l 'interval' -d 'The time between updates.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast top" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast top" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast top" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast top" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast top" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast events" follow' -l 'follow' -d 'Keep printing new events until interrupted.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast events" since' -l 'since' -d 'Show only events after this event number.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast events" count' -l 'count' -d 'Show at most this many of the newest events.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast events" kind' -l 'kind' -d 'Show only events of this kind, such as master-switched.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast events" priority' -l 'priority' -d 'Show only events at least this severe: notice, warning, err or crit.' -rfka 'emerg alert crit err warning notice info debug'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast events" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast events" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast events" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast events" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast events" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast failovers" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast failovers" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast failovers" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast failovers" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast failovers" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast clients" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast clients" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast clients" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast clients" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast clients" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast ping" live' -l 'live' -d 'Exit with 0 whenever the daemon replies, even without a master.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast ping" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast ping" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast ping" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast ping" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast ping" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast report" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast report" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast report" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast report" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast switchover" force' -l 'force' -d 'Switch even if a replica is lagging, which can lose writes.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast switchover" now' -l 'now' -d 'Do not wait up to 10 s for the shortest pause.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast switchover" yes' -l 'yes' -d 'Do not ask for confirmation.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast switchover" master' -l 'master' -d 'On a cluster, switch the shard that has this master.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast switchover" slot' -l 'slot' -d 'On a cluster, switch the shard that owns this hash slot.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast switchover" spread' -l 'spread' -d 'On a cluster, spread the masters evenly over the hosts.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast switchover" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast switchover" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast switchover" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast switchover" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast switchover" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast drill" planned' -l 'planned' -d 'Start a switchover.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast drill" report' -l 'report' -d 'Only show the report of the last failover.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast drill" yes' -l 'yes' -d 'Do not ask for confirmation.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast drill" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast drill" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast drill" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast drill" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast drill" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast maintenance" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast maintenance" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast maintenance" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast maintenance" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast maintenance" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast guard" -eq 1' -fa 'install' -d 'Add the guard to the systemd units of this host\'s nodes.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast guard" -eq 1' -fa 'check' -d 'Test the guard without restarting a node.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast guard" -eq 1' -fa 'start' -d 'Wait until a node can start without overwriting newer data.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast guard" -eq 1' -fa 'stop' -d 'Hand over a node\'s master role before it stops.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard install" config' -l 'config' -d 'A file from \'holdfast init\'. (default: holdfast.yaml next to redis.conf)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard install" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard install" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard check" config' -l 'config' -d 'With redis.conf, a file from \'holdfast init\'. (default: the daemon\'s)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard check" offline' -l 'offline' -d 'Do not contact any server.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard check" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard check" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast guard start" -eq 1' -F
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard start" config' -l 'config' -d 'A file from \'holdfast init\', for the addresses and logins. (default: the daemon\'s)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard start" wait' -l 'wait' -d 'How long to wait for a node that does not answer: from 1s to 1d, or \'forever\'.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard start" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard start" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast guard stop" -eq 1' -F
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard stop" config' -l 'config' -d 'A file from \'holdfast init\', for the addresses and logins. (default: the daemon\'s)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard stop" timeout' -l 'timeout' -d 'When to give up, from 1s to 1d.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard stop" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast guard stop" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast sessions" -eq 1' -fa 'list' -d 'List a user\'s sessions.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast sessions" -eq 1' -fa 'show' -d 'Show the session whose id is on standard input.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast sessions" -eq 1' -fa 'kill' -d 'Revoke one session.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast sessions" -eq 1' -fa 'logout' -d 'Revoke all sessions of one user, or of all users.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast sessions" -eq 1' -fa 'stats' -d 'Show session and login statistics.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast sessions" -eq 1' -fa 'sweep' -d 'Find session keys that never expire.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast sessions" -eq 1' -fa 'rekey' -d 'Re-encrypt session data with the current key.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_positional "holdfast sessions" -eq 1' -fa 'upgrade' -d 'Migrate session keys to the current key format.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions list" namespace' -l 'namespace' -d 'The app\'s session namespace. Use NAME@UNIXTIME while the app has namespace_since.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions list" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions list" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions list" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions list" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions list" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions show" data' -l 'data' -d 'Also print the session\'s data.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions show" namespace' -l 'namespace' -d 'The app\'s session namespace. Use NAME@UNIXTIME while the app has namespace_since.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions show" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions show" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions show" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions show" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions show" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions kill" namespace' -l 'namespace' -d 'The app\'s session namespace. Use NAME@UNIXTIME while the app has namespace_since.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions kill" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions kill" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions kill" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions kill" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions kill" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions logout" everybody' -l 'everybody' -d 'Log out all users, for example after cookies have leaked.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions logout" namespace' -l 'namespace' -d 'The app\'s session namespace. Use NAME@UNIXTIME while the app has namespace_since.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions logout" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions logout" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions logout" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions logout" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions logout" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions stats" from' -l 'from' -d 'Count logins per day, starting on this day.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions stats" to' -l 'to' -d 'The last day to count. (default: --from)' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions stats" failed' -l 'failed' -d 'List the users and addresses with the most failed logins on this day.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions stats" user' -l 'user' -d 'Show the statistics of one user.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions stats" namespace' -l 'namespace' -d 'The app\'s session namespace. Use NAME@UNIXTIME while the app has namespace_since.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions stats" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions stats" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions stats" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions stats" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions stats" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions sweep" repair' -l 'repair' -d 'Set their TTL to the session idle timeout.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions sweep" remove' -l 'remove' -d 'Delete them.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions sweep" pattern' -l 'pattern' -d 'Scan the keys that match this pattern, such as a framework\'s own sessions.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions sweep" database' -l 'database' -d 'The database for --pattern. (default: the sessions\' database)' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions sweep" rate' -l 'rate' -d 'Scan at most this many keys per second.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions sweep" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions sweep" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions sweep" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions sweep" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions sweep" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions rekey" plain' -l 'plain' -d 'Decrypt the data instead. Turn off encryption on every host first.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions rekey" rate' -l 'rate' -d 'Scan at most this many keys per second.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions rekey" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions rekey" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions rekey" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions rekey" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions rekey" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions upgrade" yes' -l 'yes' -d 'Confirm that no host runs an earlier release.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions upgrade" rate' -l 'rate' -d 'Scan at most this many keys per second.' -rfka ''
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions upgrade" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions upgrade" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions upgrade" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions upgrade" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast sessions upgrade" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast locks" json' -l 'json' -d 'Print JSON instead of text.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast locks" socket' -l 'socket' -d 'The daemon\'s socket. (default: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast locks" password-file' -l 'password-file' -d 'A file with the socket\'s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default: $HOLDFAST_PASSWORD_FILE)' -rF
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast locks" version' -l 'version' -d 'Show the version.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast locks" h help' -s 'h' -l 'help' -d 'Show help information.'
complete -c 'holdfast' -n '__holdfast_should_offer_completions_for_flags_or_options "holdfast help" version' -l 'version' -d 'Show the version.'
