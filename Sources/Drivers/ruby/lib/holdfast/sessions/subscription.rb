# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # A process's subscription to one namespace's revocation events. It starts on first use and lasts until the exit.
    class Subscription
      PAUSE_SECONDS = (0.1..5.0)

      # What `on_revocation` and `watch` return.
      class Registration
        def initialize(&cancel)
          @cancel = cancel
        end

        def cancel
          @cancel.call
          nil
        end
      end

      @all = {}
      @mutex = Mutex.new

      class << self
        def for(client) = @mutex.synchronize { @all[[client.backend, client.settings.selector]] ||= new(client) }

        # Restarts the subscriptions that this process has inherited, because threads do not survive a fork.
        def resume = @all.values.reject(&:running?).each(&:start)

        # Runs the app's code. The error's message is left out, because it could quote a session's id.
        def call_back(client, callback, *arguments)
          callback.call(*arguments)
        rescue StandardError, ScriptError => e
          client.settings.log("a revocation callback raised #{e.class} at #{e.backtrace&.first}")
        end
      end

      def initialize(client)
        @client = client
        @callbacks = {}
        @mutex = Mutex.new
      end

      # Takes no lock, because every request asks.
      def running? = @pid == Process.pid && @thread&.alive?

      def start
        @mutex.synchronize do
          # The parent's watches belong to the parent's sockets.
          @watches = Watches.new unless @pid == Process.pid
          @pid = Process.pid
          @thread = Thread.new { run } unless @thread&.alive?
        end
      end

      def on_revocation(callback)
        registration = Registration.new { @mutex.synchronize { @callbacks.delete(registration) } }
        @mutex.synchronize { @callbacks[registration] = callback }
        start
        registration
      end

      def watch(watch)
        start
        @watches.add(watch)
        Registration.new { @watches.remove(watch) }
      end

      private

      def run
        @pause = PAUSE_SECONDS.begin
        loop do
          listen
          sleep @pause
          @pause = [@pause * 2, PAUSE_SECONDS.end].min
        end
      end

      def listen
        @client.subscribe do |text|
          @pause = PAUSE_SECONDS.begin
          deliver(Event.parse(text))
        end
      rescue StandardError => e
        # Only the first of a series of failures is logged.
        return unless @pause == PAUSE_SECONDS.begin

        @client.settings.log("no revocation events from #{@client.settings.name} (#{e.message}); reconnecting")
      end

      def deliver(event)
        @watches.notify(event)
        @mutex.synchronize { @callbacks.values }.each { |callback| Subscription.call_back(@client, callback, event) }
      end
    end
  end
end
