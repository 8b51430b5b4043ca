// SPDX-License-Identifier: Apache-2.0
#if Hummingbird
  import HTTPTypes

  extension HTTPFields {
    /// Headers that take precedence over `Cache-Control` in a CDN or reverse proxy.
    private static let sharedCacheFields = [
      "cdn-cache-control", "surrogate-control", "x-accel-expires",
    ]

    /// Keeps shared caches from serving this response, and its cookie, to other visitors.
    mutating func forbidSharedCaching() {
      let directives = self[values: .cacheControl].flatMap { $0.split(separator: ",") }
        .map { String($0.drop(while: \.isWhitespace)) }
        .filter { directive in
          let name = directive.lowercased().filter { !$0.isWhitespace }
          return !["", "public", "private"].contains(name) && !name.hasPrefix("s-maxage")
        }
      removeAll { Self.sharedCacheFields.contains($0.name.canonicalName) }
      self[.cacheControl] = (["private"] + directives).joined(separator: ", ")
    }
  }
#endif
