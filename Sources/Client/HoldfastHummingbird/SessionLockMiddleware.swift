// SPDX-License-Identifier: Apache-2.0
#if Hummingbird
  import HoldfastClient
  import Hummingbird

  /// A middleware that sets the lock policy of a group of routes.
  ///
  /// Add it after ``WebSessionMiddleware``, and before any middleware that reads the session.
  ///
  /// ```swift
  /// router.group("/cart").add(middleware: SessionLockMiddleware(.skip)).get(use: showCart)
  /// ```
  public struct SessionLockMiddleware<Context: RequestContext>: RouterMiddleware {
    private let policy: WebSession.LockPolicy

    /// Creates the middleware.
    ///
    /// - Parameter policy: Whether the routes lock, and how long they wait.
    public init(_ policy: WebSession.LockPolicy) { self.policy = policy }

    /// Sets the policy and handles the request.
    ///
    /// - Parameters:
    ///   - request: The request.
    ///   - context: The request's context.
    ///   - next: The next middleware or the route's handler.
    /// - Returns: The response of `next`.
    /// - Throws: The error of `next`, or `WebSessionError` if the session has already been read.
    public func handle(
      _ request: Request, context: Context,
      next: (Request, Context) async throws -> Response
    ) async throws -> Response {
      try await WebSession.current.setLockPolicy(policy)
      return try await next(request, context)
    }
  }
#endif
