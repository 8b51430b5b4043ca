// SPDX-License-Identifier: Apache-2.0
#if Hummingbird
  import HTTPTypes
  import HoldfastClient
  import Hummingbird
  import Logging

  /// A middleware that gives each request its session, as opaque bytes, in `RequestScope.current`.
  ///
  /// The session is read on first use and written before the response's body is sent. An outage is
  /// answered with status 503 and keeps the cookie. For key-value data, device lists and login
  /// policies, use ``WebSessionMiddleware``.
  public struct HoldfastSessionMiddleware<Context: RequestContext>: RouterMiddleware {
    private let store: any SessionStore
    private let cookie: SessionCookie
    private let merge: RequestScope.Merge?
    private let address: (@Sendable (Request, Context) -> String?)?
    /// The error in the store's configuration, which fails every request.
    private let mistake: (any Error)?

    /// Creates the middleware.
    ///
    /// - Parameters:
    ///   - store: A `HoldfastClient`, or `InMemorySessions` in tests. If the client has no
    ///     namespace, every request fails with `WebSessionError.missingNamespace`.
    ///   - cookie: The session cookie.
    ///   - merge: Resolves conflicts between concurrent requests. If `nil`, the slower request
    ///     fails.
    ///   - address: Returns the visitor's IP address. It is required if sessions are bound to
    ///     addresses.
    public init(
      _ store: any SessionStore, cookie: SessionCookie, merge: RequestScope.Merge? = nil,
      address: (@Sendable (Request, Context) -> String?)? = nil
    ) {
      self.store = store
      self.cookie = cookie
      self.merge = merge
      self.address = address
      do {
        try store.validateNamespace()
        mistake = nil
      } catch {
        mistake = error
      }
    }

    /// Handles a request with its session.
    ///
    /// - Parameters:
    ///   - request: The request.
    ///   - context: The request's context.
    ///   - next: The next middleware or the route's handler.
    /// - Returns: The response, with a `Set-Cookie` header if the session needs one.
    /// - Throws: The error of `next` or of the store. It is wrapped in an `HTTPResponseError` if
    ///   the response needs a cookie or status 503.
    public func handle(
      _ request: Request, context: Context,
      next: (Request, Context) async throws -> Response
    ) async throws -> Response {
      if let mistake {
        context.logger.error("\(mistake)")
        throw mistake
      }
      let session = RequestScope(
        store, id: cookie.id(in: request.headers[values: .cookie]),
        address: address?(request, context), merge: merge)
      do {
        var response = try await session.run { try await next(request, context) }
        let headers = await cookieHeaders(after: session)
        response.headers.append(contentsOf: headers)
        if !headers.isEmpty { response.headers.forbidSharedCaching() }
        return response
      } catch {
        // A login or logout before the error has still changed the id.
        let isChanged = await session.id != session.givenID
        var headers = isChanged ? await cookieHeaders(after: session) : [:]
        let failure = error as? HoldfastError
        let isOutage = failure?.isTemporary == true
        guard isOutage || !headers.isEmpty else { throw error }
        // Retrying a command that may have run could apply it twice.
        if isOutage, failure?.mayHaveRun == false { headers[.retryAfter] = "1" }
        throw SessionRequestError(cause: error, headers: headers, isOutage: isOutage)
      }
    }

    private func cookieHeaders(after session: RequestScope) async -> HTTPFields {
      var headers = HTTPFields()
      if let value = await cookie.header(after: session) { headers[.setCookie] = value }
      return headers
    }
  }
#endif
