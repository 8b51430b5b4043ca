// SPDX-License-Identifier: Apache-2.0
#if Hummingbird
  import HTTPTypes
  import HoldfastClient
  import Hummingbird

  /// Gives each request its session as `RequestScope.current`: read at its first use, written once
  /// if it changed, before the response's body is sent. The cookie is set where it has to be.
  ///
  /// Where sessions cannot be reached the answer is 503, and nobody is logged out.
  public struct HoldfastSessionMiddleware<Context: RequestContext>: RouterMiddleware {
    private let store: any SessionStore
    private let cookie: SessionCookie
    private let merge: RequestScope.Merge?
    private let address: (@Sendable (Request, Context) -> String?)?

    /// - Parameters:
    ///   - store: A `HoldfastClient`; `InMemorySessions` in the app's tests.
    ///   - merge: Puts changes of parallel requests together; nil: the slower one fails.
    ///   - address: The app user's address, where sessions are bound to addresses.
    public init(
      _ store: any SessionStore, cookie: SessionCookie, merge: RequestScope.Merge? = nil,
      address: (@Sendable (Request, Context) -> String?)? = nil
    ) {
      self.store = store
      self.cookie = cookie
      self.merge = merge
      self.address = address
    }

    /// Runs the request with its session.
    public func handle(
      _ request: Request, context: Context,
      next: (Request, Context) async throws -> Response
    ) async throws -> Response {
      let session = RequestScope(
        store, id: cookie.id(in: request.headers[values: .cookie]),
        address: address?(request, context), merge: merge)
      do {
        var response = try await session.run { try await next(request, context) }
        response.headers.append(contentsOf: await cookieHeaders(after: session))
        return response
      } catch {
        // A login or logout before the error has changed the id all the same.
        let isChanged = await session.id != session.givenID
        let failure = SessionRequestError(
          cause: error, headers: isChanged ? await cookieHeaders(after: session) : [:])
        throw failure.headers.isEmpty && !failure.isTemporary ? error : failure
      }
    }

    private func cookieHeaders(after session: RequestScope) async -> HTTPFields {
      var headers = HTTPFields()
      if let value = await cookie.header(after: session) { headers[.setCookie] = value }
      return headers
    }
  }

  /// An error of a request, with what its answer needs for the session.
  struct SessionRequestError: HTTPResponseError {
    let cause: any Error
    let headers: HTTPFields

    var isTemporary: Bool { (cause as? HoldfastError)?.isTemporary == true }

    var status: HTTPResponse.Status {
      (cause as? any HTTPResponseError)?.status
        ?? (isTemporary ? .serviceUnavailable : .internalServerError)
    }

    func response(from request: Request, context: some RequestContext) throws -> Response {
      var response =
        try (cause as? any HTTPResponseError)?.response(from: request, context: context)
        ?? Response(status: status)
      response.headers.append(contentsOf: headers)
      // Whoever repeats a request that may have been done does it twice.
      if isTemporary, (cause as? HoldfastError)?.mayHaveRun == false {
        response.headers[.retryAfter] = "1"
      }
      return response
    }
  }
#endif
