# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Checks the Ruby gem with TypeProf, which comes with Ruby. Sourced by .ci/lint.
#
# TypeProf loses track of most nil checks and has no types for Rack or Rails, so only three kinds of report count: an
# undefined method of the gem's own classes, a wrong number of arguments, and a result that contradicts its signature.

# The gem is checked as a whole, whichever files are passed.
run_typeprof() {
  local report
  local counted=':(undefined method: (singleton\()?Holdfast|wrong number of arguments|expected: )'
  local false_reports=(
    # Methods that Rack and Rails provide.
    -e 'Session#(make_request|generate_sid|default_options|key|set_cookie|(commit|load|prepare)_session)$'
    -e 'Session#(extract|current)_session_id$|ClearRevokesId#clear$|Railtie\)#config$'
    -e 'AccountChanges(::Declaration#|#(destroyed|saved_change_to_attribute)\?$)'
    # TypeProf misreads attr_writer, the blocks of Struct.new and define_method, keywords that become a hash, and
    # record types.
    -e 'Helpers\)#client=$|Lock#id=$|Sessions\)#(new|members)$|Event\)#parse$'
    -e '/(helpers|memory_backend)\.rb.*\(0 for 1\)$'
    -e '/cookie_store_fallback\.rb.*:expected: '
  )
  from_conda ruby 4.0.6 typeprof
  report=$(in_conda --show-errors Sources/Drivers/ruby/{sig,lib}) || return 1
  ! awk '/^# Sources/ { file = $2 } /^# \(/ { print file ":" substr($0, 3) }' <<<"$report" \
    | grep -E "$counted" | grep -vE "${false_reports[@]}"
}
