#compdef holdfast
# SPDX-License-Identifier: Apache-2.0

__holdfast_complete() {
    local -ar non_empty_completions=("${@:#(|:*)}")
    local -ar empty_completions=("${(M)@:#(|:*)}")
    _describe -V '' non_empty_completions -- empty_completions -P $'\'\''
}

__holdfast_custom_complete() {
    local -a completions
    completions=("${(@f)"$("${command_name}" "${@}" "${command_line[@]}")"}")
    if [[ "${#completions[@]}" -gt 1 ]]; then
        __holdfast_complete "${completions[@]:0:-1}"
    fi
}

__holdfast_cursor_index_in_current_word() {
    if [[ -z "${QIPREFIX}${IPREFIX}${PREFIX}" ]]; then
        printf 0
    else
        printf %s "${#${(z)LBUFFER}[-1]}"
    fi
}

_holdfast() {
    emulate -RL zsh -G
    setopt extendedglob nullglob numericglobsort
    unsetopt aliases banghist

    local -xr SAP_SHELL=zsh
    local -x SAP_SHELL_VERSION
    SAP_SHELL_VERSION="$(builtin emulate zsh -c 'printf %s "${ZSH_VERSION}"')"
    local -r SAP_SHELL_VERSION

    local context state state_descr line
    local -A opt_args

    local -r command_name="${words[1]}"
    local -ar command_line=("${words[@]}")
    local -ir current_word_index="$((CURRENT - 1))"

    local -i ret=1
    local -ar arg_specs=(
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
        '(-): :->command'
        '(-)*:: :->arg'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0
    case "${state}" in
    command)
        local -ar subcommands=(
            'generate:Write or update the files for a deployment on three Debian hosts.'
            'install:Apply a host'\''s generated files to this host.'
            'init:Write a configuration file for your Redis deployment.'
            'config:Check a configuration file or show active settings.'
            'reload:Reload the configuration and show what changed.'
            'cluster:Migrate to a cluster, or choose the one that this host uses.'
            'doctor:Check the deployment and recommend fixes.'
            'version:Print the version of this command.'
            'status:Show the master, sentinels, replicas and traffic.'
            'top:Show live request rates, latencies and clients.'
            'events:Show the daemon'\''s recent events, oldest first.'
            'failovers:Show timelines of recent failovers and outages.'
            'clients:List the processes connected to the daemon.'
            'ping:Check that the daemon is ready, for health checks.'
            'report:Print diagnostics for a bug report, without secrets.'
            'switchover:Promote a replica to master, for all hosts.'
            'drill:Run a real switchover and measure its impact.'
            'maintenance:Suspend fast failover for a while.'
            'guard:Make it safe to start and stop a Redis node.'
            'sessions:Inspect, revoke and maintain sessions.'
            'locks:List the locks that this host holds or waits for.'
            'help:Show subcommand help information.'
        )
        _describe -V subcommand subcommands && ret=0
        ;;
    arg)
        case "${words[1]}" in
        generate|install|init|config|reload|cluster|doctor|version|status|top|events|failovers|clients|ping|report|switchover|drill|maintenance|guard|sessions|locks|help)
            "_holdfast_${words[1]}" && ret=0
            ;;
        esac
        ;;
    esac

    return "${ret}"
}

_holdfast_generate() {
    local -i ret=1
    local -ar arg_specs=(
        '*:address:'
        '--cluster[Use a cluster of three shards instead of Sentinel, with three nodes on each host.]'
        '--maxmemory[The memory limit of each Redis node. (default\: 2gb)]:size:'
        '--output[The directory to create or update.]:path:_files -/'
        '--tls[Encrypt all connections, with certificates from a private CA.]'
        '--certificates[Use TLS with your own ca.pem, IP.pem and IP.key from this directory.]:path:_files -/'
        '--update[Update an existing directory, and keep its secrets.]'
        '*--replace[Replace a lost host. The addresses may be equal.]:old=new:'
        '--rotate-passwords[Replace every password.]'
        '--renew-certificates[Issue new certificates from the private CA.]'
        '--recover[Rebuild a lost directory from copies of the hosts'\'' records in this directory.]:path:_files -/'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_install() {
    local -i ret=1
    local -ar arg_specs=(
        ':directory:_files -/'
        '--force[Go on although other servers are unhealthy, or app hosts have old passwords.]'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_init() {
    local -i ret=1
    local -ar arg_specs=(
        '*:address:'
        '*--sentinels[Comma-separated sentinels, instead of <address>.]:list:'
        '*--cluster[Comma-separated cluster nodes, instead of <address>.]:list:'
        '--redis[A single Redis, instead of <address>.]:address:'
        '--master[The master'\''s name, if the sentinels monitor several.]:name:'
        '--output[The file to write.]:path:_files'
        '--listen[The socket for apps, if you run the daemon without systemd.]:path:_files'
        '--force[Update an existing file, with a backup. Repeat its login and TLS options.]'
        '--no-fast-failover[Leave crashes to the servers'\'' timeout. Implies --no-host-loss.]'
        '--no-repoint-replicas[Leave it to Sentinel to point replicas at a new master.]'
        '--no-host-loss[Leave a lost host to the servers'\'' timeout.]'
        '--no-avoid-slow-nodes[Wait for a slow replica, and keep a slow master.]'
        '--no-durability[Acknowledge writes before the replicas have them.]'
        '--no-exactly-once[Reply UNCERTAIN to non-idempotent writes that a failover interrupts.]'
        '--redis-password-file[A file with Redis'\'' password.]:path:_files'
        '--redis-username[The ACL user for Redis.]:name:'
        '--sentinel-password-file[A file with the sentinels'\'' password.]:path:_files'
        '--sentinel-username[The ACL user for the sentinels.]:name:'
        '--tls[Use TLS for the sentinels and Redis. Implied by rediss\:// and the options below.]'
        '--tls-ca-file[The CA certificates to trust. (default\: the system'\''s)]:path:_files'
        '--tls-cert-file[The client certificate.]:path:_files'
        '--tls-key-file[The client certificate'\''s key.]:path:_files'
        '--tls-server-name[The name in the servers'\'' certificates.]:name:'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_config() {
    local -i ret=1
    local -ar arg_specs=(
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
        '(-): :->command'
        '(-)*:: :->arg'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0
    case "${state}" in
    command)
        local -ar subcommands=(
            'check:Validate a configuration file.'
            'show:Show the daemon'\''s active settings and their sources.'
        )
        _describe -V subcommand subcommands && ret=0
        ;;
    arg)
        case "${words[1]}" in
        check|show)
            "_holdfast_config_${words[1]}" && ret=0
            ;;
        esac
        ;;
    esac

    return "${ret}"
}

_holdfast_config_check() {
    local -i ret=1
    local -ar arg_specs=(
        ':file:_files'
        '--all[Also list the settings that have their default value.]'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_config_show() {
    local -i ret=1
    local -ar arg_specs=(
        '--changed[Omit the settings that have their default value.]'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_reload() {
    local -i ret=1
    local -ar arg_specs=(
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_cluster() {
    local -i ret=1
    local -ar arg_specs=(
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
        '(-): :->command'
        '(-)*:: :->arg'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0
    case "${state}" in
    command)
        local -ar subcommands=(
            'accept:Switch this host to a rebuilt or new cluster.'
            'migrate:Copy all data from the current master to a cluster.'
        )
        _describe -V subcommand subcommands && ret=0
        ;;
    arg)
        case "${words[1]}" in
        accept|migrate)
            "_holdfast_cluster_${words[1]}" && ret=0
            ;;
        esac
        ;;
    esac

    return "${ret}"
}

_holdfast_cluster_accept() {
    local -i ret=1
    local -ar arg_specs=(
        '--yes[Do not ask for confirmation.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_cluster_migrate() {
    local -i ret=1
    local -ar arg_specs=(
        '*:address:'
        '--dry-run[Report what would be copied and what prevents it. Safe while apps run.]'
        '--config[The configuration that names the source. (default\: the daemon'\''s)]:path:_files'
        '--cluster-password-file[A file with the cluster'\''s password. (default\: the configured login)]:path:_files'
        '--cluster-username[The ACL user for the cluster.]:name:'
        '*--cluster-set[Override redis.addressMap or a redis.tls.* setting for the cluster. Can be repeated.]:key=value:'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_doctor() {
    local -i ret=1
    local -ar arg_specs=(
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_version() {
    local -i ret=1
    local -ar arg_specs=(
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_status() {
    local -i ret=1
    local -ar arg_specs=(
        '--brief[Print a one-line summary.]'
        '--wait-redundant[Wait up to this long until service would survive the loss of any one host, or exit with 1.]:seconds:'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_top() {
    local -i ret=1
    local -ar arg_specs=(
        '--once[Print one screen and exit.]'
        '--interval[The time between updates.]:seconds:'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_events() {
    local -i ret=1
    local -ar ___priority=('emerg' 'alert' 'crit' 'err' 'warning' 'notice' 'info' 'debug')
    local -ar arg_specs=(
        '--follow[Keep printing new events until interrupted.]'
        '--since[Show only events after this event number.]:number:'
        '--count[Show at most this many of the newest events.]:count:'
        '--kind[Show only events of this kind, such as master-switched.]:kind:'
        '--priority[Show only events at least this severe\: notice, warning, err or crit.]:priority:{__holdfast_complete "${___priority[@]}"}'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_failovers() {
    local -i ret=1
    local -ar arg_specs=(
        ':count:'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_clients() {
    local -i ret=1
    local -ar arg_specs=(
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_ping() {
    local -i ret=1
    local -ar arg_specs=(
        '--live[Exit with 0 whenever the daemon replies, even without a master.]'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_report() {
    local -i ret=1
    local -ar arg_specs=(
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_switchover() {
    local -i ret=1
    local -ar arg_specs=(
        '--force[Switch even if a replica is lagging, which can lose writes.]'
        '--now[Do not wait up to 10 s for the shortest pause.]'
        '--yes[Do not ask for confirmation.]'
        '--master[On a cluster, switch the shard that has this master.]:address:'
        '--slot[On a cluster, switch the shard that owns this hash slot.]:slot:'
        '--spread[On a cluster, spread the masters evenly over the hosts.]'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_drill() {
    local -i ret=1
    local -ar arg_specs=(
        '--planned[Start a switchover.]'
        '--report[Only show the report of the last failover.]'
        '--yes[Do not ask for confirmation.]'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_maintenance() {
    local -i ret=1
    local -ar arg_specs=(
        ':duration:'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_guard() {
    local -i ret=1
    local -ar arg_specs=(
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
        '(-): :->command'
        '(-)*:: :->arg'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0
    case "${state}" in
    command)
        local -ar subcommands=(
            'install:Add the guard to the systemd units of this host'\''s nodes.'
            'check:Test the guard without restarting a node.'
            'start:Wait until a node can start without overwriting newer data.'
            'stop:Hand over a node'\''s master role before it stops.'
        )
        _describe -V subcommand subcommands && ret=0
        ;;
    arg)
        case "${words[1]}" in
        install|check|start|stop)
            "_holdfast_guard_${words[1]}" && ret=0
            ;;
        esac
        ;;
    esac

    return "${ret}"
}

_holdfast_guard_install() {
    local -i ret=1
    local -ar arg_specs=(
        '*:unit:'
        '--config[A file from '\''holdfast init'\''. (default\: holdfast.yaml next to redis.conf)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_guard_check() {
    local -i ret=1
    local -ar arg_specs=(
        '*:unit:'
        '--config[With redis.conf, a file from '\''holdfast init'\''. (default\: the daemon'\''s)]:path:_files'
        '--offline[Do not contact any server.]'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_guard_start() {
    local -i ret=1
    local -ar arg_specs=(
        ':redis.conf:_files'
        '--config[A file from '\''holdfast init'\'', for the addresses and logins. (default\: the daemon'\''s)]:path:_files'
        '--wait[How long to wait for a node that does not answer\: from 1s to 1d, or '\''forever'\''.]:duration:'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_guard_stop() {
    local -i ret=1
    local -ar arg_specs=(
        ':redis.conf:_files'
        '--config[A file from '\''holdfast init'\'', for the addresses and logins. (default\: the daemon'\''s)]:path:_files'
        '--timeout[When to give up, from 1s to 1d.]:duration:'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_sessions() {
    local -i ret=1
    local -ar arg_specs=(
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
        '(-): :->command'
        '(-)*:: :->arg'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0
    case "${state}" in
    command)
        local -ar subcommands=(
            'list:List a user'\''s sessions.'
            'show:Show the session whose id is on standard input.'
            'kill:Revoke one session.'
            'logout:Revoke all sessions of one user, or of all users.'
            'stats:Show session and login statistics.'
            'sweep:Find session keys that never expire.'
            'rekey:Re-encrypt session data with the current key.'
            'upgrade:Migrate session keys to the current key format.'
        )
        _describe -V subcommand subcommands && ret=0
        ;;
    arg)
        case "${words[1]}" in
        list|show|kill|logout|stats|sweep|rekey|upgrade)
            "_holdfast_sessions_${words[1]}" && ret=0
            ;;
        esac
        ;;
    esac

    return "${ret}"
}

_holdfast_sessions_list() {
    local -i ret=1
    local -ar arg_specs=(
        ':user:'
        '--namespace[The app'\''s session namespace. Use NAME@UNIXTIME while the app has namespace_since.]:name:'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_sessions_show() {
    local -i ret=1
    local -ar arg_specs=(
        '--data[Also print the session'\''s data.]'
        '--namespace[The app'\''s session namespace. Use NAME@UNIXTIME while the app has namespace_since.]:name:'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_sessions_kill() {
    local -i ret=1
    local -ar arg_specs=(
        ':user:'
        ':handle:'
        '--namespace[The app'\''s session namespace. Use NAME@UNIXTIME while the app has namespace_since.]:name:'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_sessions_logout() {
    local -i ret=1
    local -ar arg_specs=(
        ':user:'
        '--everybody[Log out all users, for example after cookies have leaked.]'
        '--namespace[The app'\''s session namespace. Use NAME@UNIXTIME while the app has namespace_since.]:name:'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_sessions_stats() {
    local -i ret=1
    local -ar arg_specs=(
        '--from[Count logins per day, starting on this day.]:day:'
        '--to[The last day to count. (default\: --from)]:day:'
        '--failed[List the users and addresses with the most failed logins on this day.]:day:'
        '--user[Show the statistics of one user.]:user:'
        '--namespace[The app'\''s session namespace. Use NAME@UNIXTIME while the app has namespace_since.]:name:'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_sessions_sweep() {
    local -i ret=1
    local -ar arg_specs=(
        '--repair[Set their TTL to the session idle timeout.]'
        '--remove[Delete them.]'
        '--pattern[Scan the keys that match this pattern, such as a framework'\''s own sessions.]:pattern:'
        '--database[The database for --pattern. (default\: the sessions'\'' database)]:number:'
        '--rate[Scan at most this many keys per second.]:keys:'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_sessions_rekey() {
    local -i ret=1
    local -ar arg_specs=(
        '--plain[Decrypt the data instead. Turn off encryption on every host first.]'
        '--rate[Scan at most this many keys per second.]:keys:'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_sessions_upgrade() {
    local -i ret=1
    local -ar arg_specs=(
        '--yes[Confirm that no host runs an earlier release.]'
        '--rate[Scan at most this many keys per second.]:keys:'
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_locks() {
    local -i ret=1
    local -ar arg_specs=(
        '--json[Print JSON instead of text.]'
        '--socket[The daemon'\''s socket. (default\: $HOLDFAST_SOCKET, or /run/holdfast/holdfast.sock)]:path:_files'
        '--password-file[A file with the socket'\''s password, if listen.passwordFile is set. Required for sessions, switchover, drill and maintenance. (default\: $HOLDFAST_PASSWORD_FILE)]:path:_files'
        '--version[Show the version.]'
        '(-h --help)'{-h,--help}'[Show help information.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

_holdfast_help() {
    local -i ret=1
    local -ar arg_specs=(
        '*:subcommands:'
        '--version[Show the version.]'
    )
    _arguments -w -s -S : "${arg_specs[@]}" && ret=0

    return "${ret}"
}

if [[ "${funcstack[1]}" = _holdfast ]]; then
    _holdfast "${@}"
else
    compdef _holdfast holdfast
fi
