# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

require 'set'

module Holdfast
  module Sessions
    # A process's watched sessions. One thread reads them: first those that an event concerns, then the others.
    class Watches
      def self.interval_seconds = 60

      def self.retry_seconds = 1

      def initialize
        @subjects = {}
        @index = {}
        @urgent = Set.new
        @routine = Set.new
        @event_count = 0
        @next_round = now + Watches.interval_seconds
        @mutex = Mutex.new
        @due = ConditionVariable.new
      end

      def add(watch)
        @mutex.synchronize do
          @subjects[watch] = []
          @urgent << watch
          @thread = Thread.new { loop { check(*take) } } unless @thread&.alive?
          @due.signal
        end
      end

      # Returns whether the session was still being watched.
      def remove(watch)
        @mutex.synchronize do
          next false unless @subjects.key?(watch)

          index(watch, [])
          [@subjects, @urgent, @routine].each { |collection| collection.delete(watch) }
          true
        end
      end

      def notify(event)
        @mutex.synchronize do
          @event_count += 1
          case event.type
          when 'session' then @urgent.merge(@index.fetch(['session', event.handle], []))
          when 'user' then @urgent.merge(@index.fetch(['user', event.user], []))
          else @routine.merge(@subjects.keys)
          end
          @due.signal
        end
      end

      private

      def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

      # Waits for a watch that is due. Returns it with the number of events so far.
      def take
        @mutex.synchronize do
          loop do
            start_round if now >= @next_round
            watch = @urgent.first || @routine.first
            next @due.wait(@mutex, [@next_round - now, 0].max) unless watch

            [@urgent, @routine].each { |queue| queue.delete(watch) }
            break [watch, @event_count]
          end
        end
      end

      def start_round
        @routine.merge(@subjects.keys)
        @next_round = now + Watches.interval_seconds
      end

      def check(watch, event_count)
        subjects = watch.read
        return update(watch, subjects, event_count) if subjects

        Subscription.call_back(watch.client, watch.callback) if remove(watch)
      rescue UnavailableError
        @mutex.synchronize { @routine << watch if @subjects.key?(watch) }
        sleep Watches.retry_seconds
      rescue StandardError => e
        watch.client.settings.log("cannot read a watched session (#{e.class}); trying again in the next round")
      end

      def update(watch, subjects, event_count)
        @mutex.synchronize do
          next if !@subjects.key?(watch) || @subjects[watch] == subjects

          index(watch, subjects)
          # An event during the read could not find the watch under its new subjects.
          @urgent << watch if event_count != @event_count
        end
      end

      def index(watch, subjects)
        @subjects[watch].each { |subject| @index.delete(subject) if @index[subject]&.delete(watch)&.empty? }
        subjects.each { |subject| (@index[subject] ||= Set.new) << watch }
        @subjects[watch] = subjects
      end
    end
  end
end
