# SPDX-License-Identifier: Apache-2.0

__holdfast_cursor_index_in_current_word() {
    local remaining="${COMP_LINE}"

    local word
    for word in "${COMP_WORDS[@]::COMP_CWORD}"; do
        remaining="${remaining##*([[:space:]])"${word}"*([[:space:]])}"
    done

    local -ir index="$((COMP_POINT - ${#COMP_LINE} + ${#remaining}))"
    if [[ "${index}" -le 0 ]]; then
        printf 0
    else
        printf %s "${index}"
    fi
}

# positional arguments:
#
# - 1: the current (sub)command's count of positional arguments
#
# required variables:
#
# - repeating_flags: the repeating flags that the current (sub)command can accept
# - non_repeating_flags: the non-repeating flags that the current (sub)command can accept
# - repeating_options: the repeating options that the current (sub)command can accept
# - non_repeating_options: the non-repeating options that the current (sub)command can accept
# - positional_number: value ignored
# - unparsed_words: unparsed words from the current command line
#
# modified variables:
#
# - non_repeating_flags: remove flags for this (sub)command that are already on the command line
# - non_repeating_options: remove options for this (sub)command that are already on the command line
# - positional_number: set to the current positional number
# - unparsed_words: remove all flags, options, and option values for this (sub)command
__holdfast_offer_flags_options() {
    local -ir positional_count="${1}"
    positional_number=0

    local was_flag_option_terminator_seen=false
    local is_parsing_option_value=false

    local -ar unparsed_word_indices=("${!unparsed_words[@]}")
    local -i word_index
    for word_index in "${unparsed_word_indices[@]}"; do
        if "${is_parsing_option_value}"; then
            # This word is an option value:
            # Reset marker for next word iff not currently the last word
            [[ "${word_index}" -ne "${unparsed_word_indices[${#unparsed_word_indices[@]} - 1]}" ]] && is_parsing_option_value=false
            unset "unparsed_words[${word_index}]"
            # Do not process this word as a flag or an option
            continue
        fi

        local word="${unparsed_words["${word_index}"]}"
        if ! "${was_flag_option_terminator_seen}"; then
            case "${word}" in
            --)
                unset "unparsed_words[${word_index}]"
                # by itself -- is a flag/option terminator, but if it is the last word, it is the start of a completion
                if [[ "${word_index}" -ne "${unparsed_word_indices[${#unparsed_word_indices[@]} - 1]}" ]]; then
                    was_flag_option_terminator_seen=true
                fi
                continue
                ;;
            -*)
                # ${word} is a flag or an option
                # If ${word} is an option, mark that the next word to be parsed is an option value
                local option
                for option in "${repeating_options[@]}" "${non_repeating_options[@]}"; do
                    [[ "${word}" = "${option}" ]] && is_parsing_option_value=true && break
                done

                # Remove ${word} from ${non_repeating_flags} or ${non_repeating_options} so it isn't offered again
                local not_found=true
                local -i index
                for index in "${!non_repeating_flags[@]}"; do
                    if [[ "${non_repeating_flags[${index}]}" = "${word}" ]]; then
                        unset "non_repeating_flags[${index}]"
                        non_repeating_flags=("${non_repeating_flags[@]}")
                        not_found=false
                        break
                    fi
                done
                if "${not_found}"; then
                    for index in "${!non_repeating_flags[@]}"; do
                        if [[ "${non_repeating_flags[${index}]}" = "${word}" ]]; then
                            unset "non_repeating_flags[${index}]"
                            non_repeating_flags=("${non_repeating_flags[@]}")
                            break
                        fi
                    done
                fi
                unset "unparsed_words[${word_index}]"
                continue
                ;;
            esac
        fi

        # ${word} is neither a flag, nor an option, nor an option value
        if [[ "${positional_number}" -lt "${positional_count}" || "${positional_count}" -lt 0 ]]; then
            # ${word} is a positional
            ((positional_number++))
            unset "unparsed_words[${word_index}]"
        else
            if [[ -z "${word}" ]]; then
                # Could be completing a flag, option, or subcommand
                positional_number=-1
            else
                # ${word} is a subcommand or invalid, so stop processing this (sub)command
                positional_number=-2
            fi
            break
        fi
    done

    unparsed_words=("${unparsed_words[@]}")

    if\
        ! "${was_flag_option_terminator_seen}"\
        && ! "${is_parsing_option_value}"\
        && [[ ("${cur}" = -* && "${positional_number}" -ge 0) || "${positional_number}" -eq -1 ]]
    then
        COMPREPLY+=($(compgen -W "${repeating_flags[*]} ${non_repeating_flags[*]} ${repeating_options[*]} ${non_repeating_options[*]}" -- "${cur}"))
    fi
}

__holdfast_add_completions() {
    local completion
    while IFS='' read -r completion; do
        COMPREPLY+=("${completion}")
    done < <(IFS=$'\n' compgen "${@}" -- "${cur}")
}

__holdfast_custom_complete() {
    if [[ -n "${cur}" || -z ${COMP_WORDS[${COMP_CWORD}]} || "${COMP_LINE:${COMP_POINT}:1}" != ' ' ]]; then
        local -ar words=("${COMP_WORDS[@]}")
    else
        local -ar words=("${COMP_WORDS[@]::${COMP_CWORD}}" '' "${COMP_WORDS[@]:${COMP_CWORD}}")
    fi

    "${COMP_WORDS[0]}" "${@}" "${words[@]}"
}

_holdfast() {
    local state
    state="$(shopt -p;shopt -po)"
    trap "${state//$'\n'/;}" RETURN
    shopt -s extglob
    set +o history +o posix

    local -xr SAP_SHELL=bash
    local -x SAP_SHELL_VERSION
    SAP_SHELL_VERSION="$(IFS='.';printf %s "${BASH_VERSINFO[*]}")"
    local -r SAP_SHELL_VERSION

    local -r cur="${2}"
    local -r prev="${3}"

    local -i positional_number
    local -a unparsed_words=("${COMP_WORDS[@]:1:${COMP_CWORD}}")

    local -a repeating_flags=()
    local -a non_repeating_flags=(--version -h --help)
    local -a repeating_options=()
    local -a non_repeating_options=(--socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac

    # Offer subcommand / subcommand argument completions
    local -r subcommand="${unparsed_words[0]}"
    unset 'unparsed_words[0]'
    unparsed_words=("${unparsed_words[@]}")
    case "${subcommand}" in
    generate|install|init|config|reload|cluster|doctor|version|status|top|events|failovers|clients|ping|report|switchover|drill|maintenance|guard|sessions|locks|help)
        # Offer subcommand argument completions
        "_holdfast_${subcommand}"
        ;;
    *)
        # Offer subcommand completions
        COMPREPLY+=($(compgen -W 'generate install init config reload cluster doctor version status top events failovers clients ping report switchover drill maintenance guard sessions locks help' -- "${cur}"))
        ;;
    esac
}

_holdfast_generate() {
    repeating_flags=()
    non_repeating_flags=(--cluster --tls --update --rotate-passwords --renew-certificates --version -h --help)
    repeating_options=(--replace)
    non_repeating_options=(--maxmemory --output --certificates --recover)
    __holdfast_offer_flags_options -1

    # Offer option value completions
    case "${prev}" in
    '--maxmemory')
        return
        ;;
    '--output')
        __holdfast_add_completions -d
        return
        ;;
    '--certificates')
        __holdfast_add_completions -d
        return
        ;;
    '--replace')
        return
        ;;
    '--recover')
        __holdfast_add_completions -d
        return
        ;;
    esac
}

_holdfast_install() {
    repeating_flags=()
    non_repeating_flags=(--force --version -h --help)
    repeating_options=()
    non_repeating_options=()
    __holdfast_offer_flags_options 1

    # Offer positional completions
    case "${positional_number}" in
    1)
        __holdfast_add_completions -d
        return
        ;;
    esac
}

_holdfast_init() {
    repeating_flags=()
    non_repeating_flags=(--force --no-fast-failover --no-repoint-replicas --no-host-loss --no-avoid-slow-nodes --no-durability --no-exactly-once --tls --version -h --help)
    repeating_options=(--sentinels --cluster)
    non_repeating_options=(--redis --master --output --listen --redis-password-file --redis-username --sentinel-password-file --sentinel-username --tls-ca-file --tls-cert-file --tls-key-file --tls-server-name)
    __holdfast_offer_flags_options -1

    # Offer option value completions
    case "${prev}" in
    '--sentinels')
        return
        ;;
    '--cluster')
        return
        ;;
    '--redis')
        return
        ;;
    '--master')
        return
        ;;
    '--output')
        __holdfast_add_completions -f
        return
        ;;
    '--listen')
        __holdfast_add_completions -f
        return
        ;;
    '--redis-password-file')
        __holdfast_add_completions -f
        return
        ;;
    '--redis-username')
        return
        ;;
    '--sentinel-password-file')
        __holdfast_add_completions -f
        return
        ;;
    '--sentinel-username')
        return
        ;;
    '--tls-ca-file')
        __holdfast_add_completions -f
        return
        ;;
    '--tls-cert-file')
        __holdfast_add_completions -f
        return
        ;;
    '--tls-key-file')
        __holdfast_add_completions -f
        return
        ;;
    '--tls-server-name')
        return
        ;;
    esac
}

_holdfast_config() {
    repeating_flags=()
    non_repeating_flags=(--version -h --help)
    repeating_options=()
    non_repeating_options=()
    __holdfast_offer_flags_options 0

    # Offer subcommand / subcommand argument completions
    local -r subcommand="${unparsed_words[0]}"
    unset 'unparsed_words[0]'
    unparsed_words=("${unparsed_words[@]}")
    case "${subcommand}" in
    check|show)
        # Offer subcommand argument completions
        "_holdfast_config_${subcommand}"
        ;;
    *)
        # Offer subcommand completions
        COMPREPLY+=($(compgen -W 'check show' -- "${cur}"))
        ;;
    esac
}

_holdfast_config_check() {
    repeating_flags=()
    non_repeating_flags=(--all --version -h --help)
    repeating_options=()
    non_repeating_options=()
    __holdfast_offer_flags_options 1

    # Offer positional completions
    case "${positional_number}" in
    1)
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_config_show() {
    repeating_flags=()
    non_repeating_flags=(--changed --json --version -h --help)
    repeating_options=()
    non_repeating_options=(--socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_reload() {
    repeating_flags=()
    non_repeating_flags=(--json --version -h --help)
    repeating_options=()
    non_repeating_options=(--socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_cluster() {
    repeating_flags=()
    non_repeating_flags=(--version -h --help)
    repeating_options=()
    non_repeating_options=()
    __holdfast_offer_flags_options 0

    # Offer subcommand / subcommand argument completions
    local -r subcommand="${unparsed_words[0]}"
    unset 'unparsed_words[0]'
    unparsed_words=("${unparsed_words[@]}")
    case "${subcommand}" in
    accept|migrate)
        # Offer subcommand argument completions
        "_holdfast_cluster_${subcommand}"
        ;;
    *)
        # Offer subcommand completions
        COMPREPLY+=($(compgen -W 'accept migrate' -- "${cur}"))
        ;;
    esac
}

_holdfast_cluster_accept() {
    repeating_flags=()
    non_repeating_flags=(--yes --version -h --help)
    repeating_options=()
    non_repeating_options=(--socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_cluster_migrate() {
    repeating_flags=()
    non_repeating_flags=(--dry-run --version -h --help)
    repeating_options=(--cluster-set)
    non_repeating_options=(--config --cluster-password-file --cluster-username)
    __holdfast_offer_flags_options -1

    # Offer option value completions
    case "${prev}" in
    '--config')
        __holdfast_add_completions -f
        return
        ;;
    '--cluster-password-file')
        __holdfast_add_completions -f
        return
        ;;
    '--cluster-username')
        return
        ;;
    '--cluster-set')
        return
        ;;
    esac
}

_holdfast_doctor() {
    repeating_flags=()
    non_repeating_flags=(--json --version -h --help)
    repeating_options=()
    non_repeating_options=(--socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_version() {
    repeating_flags=()
    non_repeating_flags=(--version -h --help)
    repeating_options=()
    non_repeating_options=()
    __holdfast_offer_flags_options 0
}

_holdfast_status() {
    repeating_flags=()
    non_repeating_flags=(--brief --json --version -h --help)
    repeating_options=()
    non_repeating_options=(--wait-redundant --socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--wait-redundant')
        return
        ;;
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_top() {
    repeating_flags=()
    non_repeating_flags=(--once --json --version -h --help)
    repeating_options=()
    non_repeating_options=(--interval --socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--interval')
        return
        ;;
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_events() {
    repeating_flags=()
    non_repeating_flags=(--follow --json --version -h --help)
    repeating_options=()
    non_repeating_options=(--since --count --kind --priority --socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--since')
        return
        ;;
    '--count')
        return
        ;;
    '--kind')
        return
        ;;
    '--priority')
        __holdfast_add_completions -W 'emerg'$'\n''alert'$'\n''crit'$'\n''err'$'\n''warning'$'\n''notice'$'\n''info'$'\n''debug'
        return
        ;;
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_failovers() {
    repeating_flags=()
    non_repeating_flags=(--json --version -h --help)
    repeating_options=()
    non_repeating_options=(--socket --password-file)
    __holdfast_offer_flags_options 1

    # Offer option value completions
    case "${prev}" in
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_clients() {
    repeating_flags=()
    non_repeating_flags=(--json --version -h --help)
    repeating_options=()
    non_repeating_options=(--socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_ping() {
    repeating_flags=()
    non_repeating_flags=(--live --json --version -h --help)
    repeating_options=()
    non_repeating_options=(--socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_report() {
    repeating_flags=()
    non_repeating_flags=(--version -h --help)
    repeating_options=()
    non_repeating_options=(--socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_switchover() {
    repeating_flags=()
    non_repeating_flags=(--force --now --yes --spread --json --version -h --help)
    repeating_options=()
    non_repeating_options=(--master --slot --socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--master')
        return
        ;;
    '--slot')
        return
        ;;
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_drill() {
    repeating_flags=()
    non_repeating_flags=(--planned --report --yes --json --version -h --help)
    repeating_options=()
    non_repeating_options=(--socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_maintenance() {
    repeating_flags=()
    non_repeating_flags=(--json --version -h --help)
    repeating_options=()
    non_repeating_options=(--socket --password-file)
    __holdfast_offer_flags_options 1

    # Offer option value completions
    case "${prev}" in
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_guard() {
    repeating_flags=()
    non_repeating_flags=(--version -h --help)
    repeating_options=()
    non_repeating_options=()
    __holdfast_offer_flags_options 0

    # Offer subcommand / subcommand argument completions
    local -r subcommand="${unparsed_words[0]}"
    unset 'unparsed_words[0]'
    unparsed_words=("${unparsed_words[@]}")
    case "${subcommand}" in
    install|check|start|stop)
        # Offer subcommand argument completions
        "_holdfast_guard_${subcommand}"
        ;;
    *)
        # Offer subcommand completions
        COMPREPLY+=($(compgen -W 'install check start stop' -- "${cur}"))
        ;;
    esac
}

_holdfast_guard_install() {
    repeating_flags=()
    non_repeating_flags=(--version -h --help)
    repeating_options=()
    non_repeating_options=(--config)
    __holdfast_offer_flags_options -1

    # Offer option value completions
    case "${prev}" in
    '--config')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_guard_check() {
    repeating_flags=()
    non_repeating_flags=(--offline --version -h --help)
    repeating_options=()
    non_repeating_options=(--config)
    __holdfast_offer_flags_options -1

    # Offer option value completions
    case "${prev}" in
    '--config')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_guard_start() {
    repeating_flags=()
    non_repeating_flags=(--version -h --help)
    repeating_options=()
    non_repeating_options=(--config --wait)
    __holdfast_offer_flags_options 1

    # Offer option value completions
    case "${prev}" in
    '--config')
        __holdfast_add_completions -f
        return
        ;;
    '--wait')
        return
        ;;
    esac

    # Offer positional completions
    case "${positional_number}" in
    1)
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_guard_stop() {
    repeating_flags=()
    non_repeating_flags=(--version -h --help)
    repeating_options=()
    non_repeating_options=(--config --timeout)
    __holdfast_offer_flags_options 1

    # Offer option value completions
    case "${prev}" in
    '--config')
        __holdfast_add_completions -f
        return
        ;;
    '--timeout')
        return
        ;;
    esac

    # Offer positional completions
    case "${positional_number}" in
    1)
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_sessions() {
    repeating_flags=()
    non_repeating_flags=(--version -h --help)
    repeating_options=()
    non_repeating_options=()
    __holdfast_offer_flags_options 0

    # Offer subcommand / subcommand argument completions
    local -r subcommand="${unparsed_words[0]}"
    unset 'unparsed_words[0]'
    unparsed_words=("${unparsed_words[@]}")
    case "${subcommand}" in
    list|show|kill|logout|stats|sweep|rekey|upgrade)
        # Offer subcommand argument completions
        "_holdfast_sessions_${subcommand}"
        ;;
    *)
        # Offer subcommand completions
        COMPREPLY+=($(compgen -W 'list show kill logout stats sweep rekey upgrade' -- "${cur}"))
        ;;
    esac
}

_holdfast_sessions_list() {
    repeating_flags=()
    non_repeating_flags=(--json --version -h --help)
    repeating_options=()
    non_repeating_options=(--namespace --socket --password-file)
    __holdfast_offer_flags_options 1

    # Offer option value completions
    case "${prev}" in
    '--namespace')
        return
        ;;
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_sessions_show() {
    repeating_flags=()
    non_repeating_flags=(--data --json --version -h --help)
    repeating_options=()
    non_repeating_options=(--namespace --socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--namespace')
        return
        ;;
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_sessions_kill() {
    repeating_flags=()
    non_repeating_flags=(--json --version -h --help)
    repeating_options=()
    non_repeating_options=(--namespace --socket --password-file)
    __holdfast_offer_flags_options 2

    # Offer option value completions
    case "${prev}" in
    '--namespace')
        return
        ;;
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_sessions_logout() {
    repeating_flags=()
    non_repeating_flags=(--everybody --json --version -h --help)
    repeating_options=()
    non_repeating_options=(--namespace --socket --password-file)
    __holdfast_offer_flags_options 1

    # Offer option value completions
    case "${prev}" in
    '--namespace')
        return
        ;;
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_sessions_stats() {
    repeating_flags=()
    non_repeating_flags=(--json --version -h --help)
    repeating_options=()
    non_repeating_options=(--from --to --failed --user --namespace --socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--from')
        return
        ;;
    '--to')
        return
        ;;
    '--failed')
        return
        ;;
    '--user')
        return
        ;;
    '--namespace')
        return
        ;;
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_sessions_sweep() {
    repeating_flags=()
    non_repeating_flags=(--repair --remove --json --version -h --help)
    repeating_options=()
    non_repeating_options=(--pattern --database --rate --socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--pattern')
        return
        ;;
    '--database')
        return
        ;;
    '--rate')
        return
        ;;
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_sessions_rekey() {
    repeating_flags=()
    non_repeating_flags=(--plain --json --version -h --help)
    repeating_options=()
    non_repeating_options=(--rate --socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--rate')
        return
        ;;
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_sessions_upgrade() {
    repeating_flags=()
    non_repeating_flags=(--yes --json --version -h --help)
    repeating_options=()
    non_repeating_options=(--rate --socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--rate')
        return
        ;;
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_locks() {
    repeating_flags=()
    non_repeating_flags=(--json --version -h --help)
    repeating_options=()
    non_repeating_options=(--socket --password-file)
    __holdfast_offer_flags_options 0

    # Offer option value completions
    case "${prev}" in
    '--socket')
        __holdfast_add_completions -f
        return
        ;;
    '--password-file')
        __holdfast_add_completions -f
        return
        ;;
    esac
}

_holdfast_help() {
    repeating_flags=()
    non_repeating_flags=(--version)
    repeating_options=()
    non_repeating_options=()
    __holdfast_offer_flags_options -1
}

complete -o filenames -F _holdfast holdfast
