// SPDX-License-Identifier: Apache-2.0
#if Hummingbird
  import HTTPTypes
  import HoldfastClient
  import Hummingbird
  import Logging
  import NIOCore

  /// A middleware that gives each request its session as `WebSession.current`.
  ///
  /// The session is saved, and its lock released, before the response's body is sent. If a handler
  /// throws, its changes to values are discarded, but a login or logout remains in effect.
  ///
  /// An outage is logged and answered with status 503 and `Retry-After`. It never logs anyone out.
  ///
  /// ```swift
  /// let router = Router(context: HoldfastRequestContext.self)
  /// router.add(middleware: WebSessionMiddleware(sessions))
  /// ```
  public struct WebSessionMiddleware<Context: RequestContext>: RouterMiddleware {
    private let manager: WebSessionManager
    private let address: @Sendable (Request, Context) -> String?

    /// Creates the middleware.
    ///
    /// - Parameters:
    ///   - manager: The app's session store and settings.
    ///   - address: Returns the visitor's IP address. Behind a reverse proxy, pass a function that
    ///     reads the proxy's header. If `nil`, the middleware uses the remote address of a context
    ///     that conforms to `RemoteAddressRequestContext`, such as ``HoldfastRequestContext``.
    public init(
      _ manager: WebSessionManager, address: (@Sendable (Request, Context) -> String?)? = nil
    ) {
      self.manager = manager
      self.address =
        address ?? { _, context in
          (context as? any RemoteAddressRequestContext)?.remoteAddress?.ipAddress
        }
    }

    /// Handles a request with its session.
    ///
    /// - Parameters:
    ///   - request: The request.
    ///   - context: The request's context, whose logger receives session errors.
    ///   - next: The next middleware or the route's handler.
    /// - Returns: The response, with any `Set-Cookie` headers that the session needs.
    /// - Throws: The error of `next` or of the store. It is wrapped in an `HTTPResponseError` if
    ///   the response needs a cookie, or status 409 or 503.
    public func handle(
      _ request: Request, context: Context,
      next: (Request, Context) async throws -> Response
    ) async throws -> Response {
      let logger = context.logger
      let session = WebSession(
        manager, cookieHeaders: request.headers[values: .cookie],
        address: address(request, context), userAgent: request.headers[.userAgent],
        route: .init(
          method: request.method.rawValue, path: request.uri.path, pattern: context.endpointPath),
        log: { logger.warning("\($0)") })
      do {
        var response = try await session.run { try await next(request, context) }
        let headers = await cookieHeaders(of: session)
        // The app's own cookies come last, so that they take precedence.
        response.headers.insert(contentsOf: headers, at: 0)
        if !headers.isEmpty { response.headers.forbidSharedCaching() }
        return response
      } catch {
        if error is HoldfastError || error is WebSessionError {
          logger.error("A session operation failed: \(error)")
        }
        var headers = await cookieHeaders(of: session)
        let isOutage = (error as? HoldfastError)?.isUnavailable == true
        guard isOutage || !headers.isEmpty || SessionRequestError.isConflict(error) else {
          throw error
        }
        if isOutage { headers[.retryAfter] = "1" }
        throw SessionRequestError(cause: error, headers: headers, isOutage: isOutage)
      }
    }

    private func cookieHeaders(of session: WebSession) async -> HTTPFields {
      HTTPFields(await session.setCookieHeaders.map { HTTPField(name: .setCookie, value: $0) })
    }
  }

  /// A request context that provides the visitor's address for device lists and IP binding.
  ///
  /// An app with its own context conforms that to `RemoteAddressRequestContext` instead.
  public struct HoldfastRequestContext: RemoteAddressRequestContext {
    /// The storage that Hummingbird requires of every context.
    public var coreContext: CoreRequestContextStorage
    /// The address of the connection's peer.
    public let remoteAddress: SocketAddress?

    /// Creates the context of a request. Hummingbird calls this.
    ///
    /// - Parameter source: The request's channel and logger.
    public init(source: ApplicationRequestContextSource) {
      coreContext = CoreRequestContextStorage(source: source)
      remoteAddress = source.channel.remoteAddress
    }
  }
#endif
