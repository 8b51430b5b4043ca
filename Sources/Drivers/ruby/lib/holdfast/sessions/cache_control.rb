# SPDX-License-Identifier: Apache-2.0
# frozen_string_literal: true

module Holdfast
  module Sessions
    # Keeps a response out of shared caches, which would pass its cookie on to other visitors.
    module CacheControl
      DIRECTIVE = /(?:"[^"]*"|[^,\n])+/
      # With a list of fields, `private` lets a shared cache store the rest.
      SHARED = /\A(public\z|s-maxage|private=)/i
      # A CDN prefers these to Cache-Control.
      CDN_HEADER = /\A(surrogate|(.+-)?cdn-cache)-control\z/i

      # Rack 2 allows header names in any case.
      def self.make_private(headers)
        names = headers.keys.grep(/\Acache-control\z/i)
        directives = names.map { |name| headers[name] }.join(',').scan(DIRECTIVE).map(&:strip).grep_v(SHARED)
        directives << 'private' if directives.grep(/\A(private|no-store)\z/i).empty?
        overrides = headers.keys.grep(CDN_HEADER).select { |name| headers[name].to_s.match?(/max-?age|public/i) }
        (names.drop(1) + overrides).each { |name| headers.delete(name) }
        headers[names.first || 'cache-control'] = directives.join(', ')
      end
    end
  end
end
