# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

# The operations of the differential test. An instance runs them within one request.
class Operations
  KEYS = ['a', :a, 'b', :cart, 7, 'user', 'id'].freeze
  VALUES = [1, 0, 2.5, 2**70, '', 'é"', true, false, nil, [], {}, [1, [nil]], { 'items' => ['x'], 'n' => nil }].freeze

  # The session's own methods, by their arguments.
  PLAIN = %i[to_hash to_h keys values empty? each clear destroy].freeze
  WITH_KEY = %i[[] fetch has_key? key? include? delete].freeze
  WITH_VALUE = %i[[]= store fetch].freeze
  WITH_HASH = %i[update merge! replace].freeze
  # The methods that the operations below call.
  INDIRECT = %i[dig id id= options inspect exists? loaded? enabled? id_was].freeze

  COMPOUND = %i[dig mutate copy enumerate identify login login logout logout_all users renew expire drop flash
                find_other write_other delete_other].freeze
  # These must behave as on the stock store anywhere in a request.
  COMMON = (PLAIN + WITH_KEY + (WITH_VALUE * 3) + WITH_HASH + COMPOUND).freeze
  # These must do so at the start of a request.
  OPENING = %i[null_session reading_sub_request forwarded_request find_own_after_login].freeze
  # These can show the intended difference of that name.
  DIFFERING = { 'json_values' => %i[store_symbols], 'empty_session' => %i[state defer],
                'immediate_logout' => %i[logout_and_fail logout_and_skip], 'renew_unread' => %i[renew_unread],
                'sub_request_changes' => %i[writing_sub_request], 'write_by_id' => %i[create_other] }.freeze

  Failure = Class.new(StandardError)

  def initialize(env, store, other_id)
    @env = env
    @store = store
    @other_id = Rack::Session::SessionId.new(other_id || SecureRandom.hex(16))
  end

  # Returns a copy of the result, or the class of the error.
  def run(name, key, value, scope)
    @key = key
    @value = deep_copy(value)
    @scope = scope
    deep_copy(self.class.private_method_defined?(name, false) ? send(name) : call_session(name))
  rescue KeyError, TypeError, NoMethodError => e
    e.class
  end

  private

  def deep_copy(value) = Marshal.load(Marshal.dump(value))

  def session = @env['rack.session']

  def warden = @env['warden']

  def request = ActionDispatch::Request.new(@env)

  def call_session(name)
    arguments = { PLAIN => [], WITH_KEY => [@key], WITH_VALUE => [@key, @value],
                  WITH_HASH => [{ @key.to_s => @value }] }
    arguments.select { |names, _| names.include?(name) }.values.map do |list|
      result = session.public_send(name, *list)
      result.is_a?(Rack::Session::SessionId) ? :id : unordered(result, name)
    rescue KeyError
      :missing
    end
  end

  def unordered(result, name) = %i[keys values each].include?(name) ? result.sort_by(&:inspect) : result

  def dig = session.dig(@key, 'items', 0)

  def mutate = ((session[:nested] ||= {})['items'] ||= []) << @value

  def copy = [session.to_hash.update('copy' => 1), session.dup.to_hash, session.clone[@key]]

  def enumerate = session.to_enum.to_h

  def identify
    session[@key] = @value
    session.public_send(:id=, session.id) if session.respond_to?(:id=)
    [session['session_id'] == session.id&.public_id, session.id&.private_id&.size, session.loaded?,
     session.try(:enabled?)]
  end

  def login = warden.set_user("differential-#{@key}", scope: @scope)

  def logout = warden.logout(@scope)

  def logout_all = users && warden.logout

  def users = %i[user admin].map { warden.user(_1) }

  def renew = session.to_hash && renew_unread

  def renew_unread = (session.options[:renew] = true)

  def expire = (session.options[:expire_after] = 900)

  def drop = (session.options[:drop] = true)

  def flash
    shown = request.flash.to_hash
    request.flash[:notice] = @value
    request.commit_flash
    shown
  end

  # redis-rack finds nothing for a request that skips its own session.
  def find_other = session.options[:skip] ? {} : @store.find_session(request, @other_id).last

  def write_other
    data = find_other
    data.any? && @store.write_session(request, @other_id, data.merge('mark' => 1), { expire_after: 900 }) && find_other
  end

  def delete_other = @store.delete_session(request, @other_id, { drop: true })

  def null_session = Support.nullify(@env) && nil

  def sub_request(env, &page)
    # redis-actionpack fails in the sub-request of a new visitor.
    return if session.options[:skip] || @store.find_session(request, session.id).last.empty?

    @store.call(env.update('test.page' => page))
    env['test.value']
  end

  def reading_sub_request = [login, mutate, sub_request(@env.dup, &:to_hash)]

  def forwarded_request = [mutate, sub_request(@env) { |inner| inner[@key] = @value }]

  def find_own_after_login = login && @store.find_session(request, session.id).last

  def store_symbols = (session[@key] = { items: [:book], 42 => Time.utc(2020) })

  def state
    [session.inspect.class, session.exists?.present?, session.id.nil?, session.delete(@key), session.try(:id_was).class]
  end

  def defer = (session.options[:defer] = true)

  def logout_and_fail = logout_all && raise(Failure)

  def logout_and_skip = logout_all && (session.options[:skip] = true)

  def writing_sub_request = sub_request(@env.dup) { |inner| inner[@key] = @value }

  def create_other
    @other_id = Rack::Session::SessionId.new(SecureRandom.hex(16))
    @store.write_session(request, @other_id, { 'a' => 1 }, { expire_after: 900 })
    find_other
  end
end
