# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Installs the clients that Tests/Integration/Drivers/run tests. Sourced after Tests/Tools/lib.sh and python.sh.
# A client that cannot be installed is reported as skipped by its test; the others still run.

cache=${project:?}/.build-drivers
venv=$cache/venv
# Groups of missing Debian packages, one space-separated group per element.
wanted=()

want() { wanted+=("$*"); }

# Installs all wanted packages in one apt call. If that fails, installs group by group, so that one unavailable
# package does not keep out the rest.
install_wanted() {
  local group packages
  [ ${#wanted[@]} -gt 0 ] || return 0
  read -ra packages <<<"${wanted[*]}"
  (need_packages "${packages[@]}") && return
  for group in "${wanted[@]}"; do
    read -ra packages <<<"$group"
    (need_packages "${packages[@]}") || say "Going on without $group"
  done
}

want_quick_clients() {
  want redis-tools
  command -v python3 >/dev/null || want python3
  has_module redis || want python3-redis
  php -r 'exit(extension_loaded("redis") ? 0 : 1);' 2>/dev/null || want php-cli php-redis
}

# These do not load the library, because every run repeats them.
has_gem() { have "ruby-$1" || gem list --installed --exact "$1" >/dev/null 2>&1; }
has_module() { [ -d "/usr/lib/python3/dist-packages/$1" ] || /usr/bin/python3 -c "import $1" 2>/dev/null; }

# Debian's packages of single PHP components do not declare all their dependencies.
has_php_components() {
  local component
  for component in "$@"; do [ -f "/usr/share/php/$component/autoload.php" ] || return; done
}

want_other_clients() {
  command -v openssl >/dev/null || want openssl
  has_module django || want python3-django
  has_module flask || want python3-flask
  python3 -c 'import pip' 2>/dev/null || want python3-pip
  [ -f /usr/share/php/Predis/autoload.php ] || want php-nrk-predis
  command -v node >/dev/null || want nodejs
  [ -d /usr/share/nodejs/redis ] || [ -d /usr/share/nodejs/@redis ] || want node-redis
  has_gem redis || want ruby ruby-redis
  has_gem rack || want ruby-rack
  has_gem actionpack || want ruby-actionpack
  has_gem sidekiq || want ruby ruby-sidekiq
  perl -MRedis -e 1 2>/dev/null || want libredis-perl
  # gccgo is a third of the size of the standard Go toolchain.
  command -v go >/dev/null || want gccgo-go
  [ -d /usr/share/gocode/src/github.com/gomodule/redigo ] || want golang-github-gomodule-redigo-dev
  has_php_components Illuminate/{Session,Redis,Cache,Config,Container} \
    || want php-illuminate-{session,redis,cache,config,container}
  has_php_components Illuminate || want php-laravel-framework
  has_php_components Symfony/Component/{Cache,HttpFoundation,HttpKernel} \
    || want php-symfony-{cache,http-foundation,http-kernel}
  [ -d /usr/share/nodejs/express ] || want node-express
  command -v puma >/dev/null || want puma
  command -v chromium >/dev/null || want chromium
  # php-fpm needs this library, and command-line PHP does not.
  has_web_servers || want libapparmor1
}

has_web_servers() { compgen -G "$cache/web/usr/sbin/php-fpm*" >/dev/null; }

# Installing nginx or php-fpm would start a service, so they are only unpacked.
unpack_web_servers() {
  local version
  has_web_servers && return
  version=$(php -r 'echo PHP_MAJOR_VERSION, ".", PHP_MINOR_VERSION;' 2>/dev/null)
  if [ -z "$version" ] || ! unpack_packages "$cache/web" nginx "php$version-fpm"; then
    say "Going on without nginx and php-fpm"
  fi
}

# ruby-redis-store depends on the redis-server package, which would start a service, so it is only unpacked.
unpack_redis_rack() {
  local folder
  [ ! -d "$cache/ruby/usr" ] && has_gem redis-rack && return
  [ -d "$cache/ruby/usr" ] || unpack_packages "$cache/ruby" ruby-redis-{rack,store} || say "Going on without redis-rack"
  for folder in "$cache"/ruby/usr/{lib/ruby/vendor_ruby,share/rubygems-integration/all/gems/*/lib}; do
    [ ! -d "$folder" ] || export RUBYLIB=$folder${RUBYLIB:+:$RUBYLIB}
  done
}

install_quick_clients() {
  want_quick_clients
  install_wanted
  command -v redis-cli >/dev/null || say "redis-cli is not in PATH: install redis-tools"
}

install_long_tier_queues() { install_venv "$cache/venv-queues" bullmq 'dramatiq[redis]'; }

install_all_clients() {
  want_other_clients
  install_quick_clients
  install_venv "$venv" \
    redis hiredis Django django-redis Flask-Session starsessions starlette httpx2 rq 'celery[redis]' gunicorn \
    'python-socketio[client]' &
  # arq needs an older redis-py than the others.
  install_venv "$cache/venv-arq" arq
  unpack_web_servers
  unpack_redis_rack
  # Compile before any sentinel runs. If this fails, the client's test reports why.
  bash "$project/Tests/Integration/Drivers/clients/redigo.sh" build >/dev/null 2>&1
  wait
}
