// SPDX-License-Identifier: Apache-2.0

/// The kinds of log events. The raw value is the journal's `MESSAGE_ID`, which never changes once
/// released.
///
/// `journalctl MESSAGE_ID=...` finds all events of a kind, and `journalctl -x` shows the kind's
/// explanation from `systemd/holdfast.catalog`.
package enum Event: String, Sendable, CaseIterable {
  /// The verified master is now a different node, or the same node after a restart.
  case masterSwitched = "2a6ef5a3576446949dec2d80931f444a"
  /// A majority of the sentinels has confirmed the master, so it is no longer provisional.
  case generationConfirmed = "a847cd76175c01a666ed6dca954afb6c"
  /// There is no verified master, so requests are held.
  case masterLost = "0054bfc9550a43b2bffe418f35eaa7c5"
  /// A master is verified again.
  case masterReachable = "bc2ded39b178426ab37489a4b4d9699a"
  /// The sentinels agree on a master, but this host cannot reach it.
  case masterUnreachable = "c9bc0c1bbe6542d4821e9927f0e0b36a"
  /// A node that claims to be the master was rejected, because the sentinels do not name it, or
  /// name it only with an older epoch.
  case staleMasterRefused = "773b15b665594a4d9da7d845a51fb26a"
  /// One sentinel cannot reach the master (`+sdown`).
  case masterSubjectivelyDown = "b20359e486d54618ba884a7c1994e43a"
  /// A quorum of sentinels cannot reach the master (`+odown`).
  case masterObjectivelyDown = "ebe338c9b53c4b2ba62a6440f22ca9dd"
  /// The sentinels can reach the master again.
  case masterUp = "fca0a6b161b94806a837aebf20862e88"
  /// An operator requested a switchover.
  case drillStarted = "70ea9fad203a490cb4aa8a495985e5cc"
  /// This daemon started a switchover from a slow master, or to spread a cluster's masters.
  case switchoverStarted = "94081adbf35e49359e97e1d09b5c2234"
  /// Such a switchover is due, but could not start.
  case switchoverNotStarted = "7cefcf9ba522437b8f15405dcabe4339"
  /// A sentinel began a failover.
  case failoverStarted = "bf361d17b9334ba3b9e49989a15ff87f"
  /// The master is dead or its host is lost, so a fast failover was requested.
  case failoverHastened = "19c146f6c3a64494bb6a9b2ee7c7fc67"
  /// The master is unreachable, but a fast failover is not safe.
  case failoverNotHastened = "1104ad6ff1264482936063afc638fc14"
  /// A node has become much slower than its peers, or has recovered.
  case nodeSpeedChanged = "05009006ac8a4b95a1efaf95762ac4a9"
  /// A replica was repointed to another node without waiting for Sentinel to do it.
  case replicaRepointed = "4bc99a3461814689ac948c0f7f80f566"
  /// A replica could not be repointed safely, and is left to Sentinel.
  case replicaNotRepointed = "20e758dbbc91444d91bb135b88b2672c"
  /// A failover was aborted.
  case failoverAborted = "82cbb4160afc442692f41fe9921c3652"
  /// Writes are held, because a failover may be replacing the master.
  case writesFenced = "2e629b0e21864de7aaf80d8ecb97edc9"
  /// Writes are no longer held.
  case writesUnfenced = "7ed2f9cd603448b8a635f2ea8928d938"
  /// The daemon switched early to a replica whose promotion did not complete. Writes to that
  /// replica are lost.
  case generationAbandoned = "480563c719da438294cea9081a29e8e8"
  /// The master restarted empty or from an older snapshot, or its successor has different data.
  case dataLost = "6b1f0c7e94d2483aa5c3e8d17f40b962"
  /// A failover has ended. The event reports the outcome and the effect on requests.
  case cutOverComplete = "de6fde8db61e483a8467d7e3108dc615"
  /// The master was unavailable for a while without a failover. The event reports the duration and
  /// the effect on requests.
  case outageOver = "d4ee9f2f872341549708ae9a1852e727"
  /// A sentinel does not answer.
  case sentinelLost = "4241b62bb1f046289d50cf9e5bc0b011"
  /// A sentinel answers again.
  case sentinelBack = "00ee8ed2e9f3495abf0a7a47a77d9dfc"
  /// Fewer than a majority of the sentinels answer. The current master stays in use, but no
  /// failover is possible.
  case quorumLost = "398ab61f3939422d83a05291706f9577"
  /// A majority of sentinels answers again.
  case quorumRestored = "60ee5bdb798f498fb336fbbb33ea6480"
  /// Sentinels name different masters with the same epoch.
  case sentinelsDisagree = "5137543a82b041f0aeb2b196292efe01"
  /// A sentinel was discovered or forgotten.
  case sentinelSetChanged = "caa4ba4c14ab4bf294ca9fe5da4a7e8a"
  /// A sentinel entered or left TILT mode, in which it starts no failover.
  case sentinelTilt = "19b23a9625bd4c07beb5777cdc6e4cdf"
  /// A replica appeared, disappeared or changed state.
  case replicaChanged = "a1cb26367aa044e4a6aa00e0529a106d"
  /// Redis or a sentinel refused the credentials.
  case authenticationFailed = "9363bc8d6e44424eba61e747237c4cfa"
  /// A TLS handshake failed.
  case tlsFailed = "1a7b756b5cdb40e9a37a1e966cae7b3d"
  /// A host name cannot be resolved. Its last known addresses, if any, stay in use.
  case nameUnresolved = "d09d856d55fc4b368608d82a7f475267"
  /// The host name can be resolved again.
  case nameResolved = "57cfce2b80b342fcafdbccc07ade953d"
  /// A password or certificate file has changed, and new connections use its new contents.
  case secretsRead = "aa7b91c0c3144ce5b94a7ec3a272b262"
  /// A password or certificate file has changed but is unusable, so its old contents stay in use.
  case secretsRefused = "0783188fff634433be0138bb216519eb"
  /// The daemon cannot listen on `metrics.listen`. Clients are still served.
  case metricsUnavailable = "76787efc9a2549ac8c9b82320b1c7257"
  /// The daemon is now listening on `metrics.listen`, after an earlier failure.
  case metricsAvailable = "9a597374d9fe4247a33b09d42ff02ff0"
  /// The pool is exhausted, so clients cannot get a dedicated connection.
  case poolExhausted = "e1246d51620a4feaa369056c49271715"
  /// Dedicated connections are available again.
  case poolRecovered = "a2dc71542ca0409a80fe6e58c9359c4e"
  /// The master rejects commands because of its memory, its disk or a running script.
  case masterRefuses = "4b3c23b947f24e99ad726c65b4b30077"
  /// The master has stopped rejecting commands.
  case masterAccepts = "2f4f41df7f3d4d06ac427bff1347c0ac"
  /// Redis refuses to select a configured database.
  case databaseRefused = "0c59f2e09ded49c984d4141e18837d73"
  /// The database can be selected again.
  case databaseBack = "935db1ee29924939ad9c10621807a9ea"
  /// Subscribers whose connection to Redis was lost have been resubscribed on a new one.
  case subscribersMoved = "0aabcd1e00f145c5aa96861bddaf62fd"
  /// A client was rejected or disconnected because of a limit.
  case clientRefused = "12a9f8ceef6845fbafb39a0b2ae81093"
  /// A client sent a wrong password.
  case passwordRefused = "dcaa4872adf44a8c951f7b50d378e1b3"
  /// An access rule denied a client.
  case accessRefused = "b0c1b6bd6c0346c4a0f47e5a9c3cbb3c"
  /// An administrator revoked all sessions of all users.
  case everybodyLoggedOut = "30ea0f9d17b1438cae86b73b0fd9223e"
  /// Sessions of one user were revoked or evicted.
  case sessionsRevoked = "3f48b1c88387abba62b6883804f72752"
  /// A request was refused because another one had locked or changed its session.
  case sessionBusy = "0685b22d354b565d03e4636e5dc5cf47"
  /// A session was used from an address that it is not bound to.
  case bindingMismatch = "7f1713fcee1b4562832db3f4706447aa"
  /// Revocations could not be saved to the state directory, which preserves them across restarts.
  case denialsNotSaved = "c2276ea499014ebab0e2255dc7e10680"
  /// Revocations are being saved to the state directory again.
  case denialsSaved = "17dd028983cd499bbe1e8ab8ab989713"
  /// The file of a listening socket was removed or replaced.
  case socketLost = "e047fb66df7a41b893a32be300a6d905"
  /// The file of a listening socket has been restored.
  case socketBack = "e7b395578a904d4f92a36d3b6470307a"
  /// The daemon was stalled, and verifies the master again before it sends requests.
  case stoodStill = "efceddf9354a4f8c85db139e595c2a98"
  /// A new configuration is in effect.
  case configurationReloaded = "5d37900d03f645ce95769722978be9e7"
  /// A configuration is unusable; a running daemon keeps the old one.
  case configurationRefused = "6e938c1c1c8c4f90b39f095d3ebcdfc0"
  /// A setting, variable or password file is valid but probably contains a mistake.
  case configurationWarning = "c41d7b0e93a6452f8e5b27d90a6f13c8"
  /// The daemon has started and accepts clients.
  case started = "007de80821054ace8c0cb47e18e8a7cd"
  /// A graceful shutdown has begun: new clients are not accepted, and in-flight requests finish.
  case draining = "f8145495baec4101a6daf8b44a87cb46"
  /// The daemon is exiting.
  case stopped = "5eb78b6fb69545acbfeabc04b4eda43e"
  /// The event queue overflowed. The event reports how many events were dropped.
  case eventsDropped = "f83ba00481c34fc8b9a966a33b3aa876"
}

extension Event {
  /// The default severity.
  package var priority: Priority {
    switch self {
    case .masterLost, .masterUnreachable, .generationAbandoned, .authenticationFailed, .tlsFailed,
      .secretsRefused, .databaseRefused, .masterRefuses, .denialsNotSaved, .socketLost,
      .configurationRefused, .dataLost:
      .error
    case .staleMasterRefused, .masterSubjectivelyDown, .masterObjectivelyDown, .failoverAborted,
      .failoverNotHastened, .sentinelLost, .quorumLost, .sentinelsDisagree, .sentinelTilt,
      .nameUnresolved, .metricsUnavailable, .poolExhausted, .clientRefused, .passwordRefused,
      .accessRefused, .everybodyLoggedOut, .bindingMismatch, .stoodStill, .eventsDropped:
      .warning
    case .configurationWarning, .replicaNotRepointed, .switchoverNotStarted, .nodeSpeedChanged,
      .sessionBusy:
      .warning
    case .masterSwitched, .masterReachable, .masterUp, .drillStarted, .failoverStarted,
      .failoverHastened, .writesFenced, .writesUnfenced, .cutOverComplete, .outageOver,
      .quorumRestored, .nameResolved, .secretsRead, .metricsAvailable, .poolRecovered,
      .masterAccepts, .databaseBack, .subscribersMoved, .denialsSaved, .socketBack,
      .configurationReloaded, .started, .draining, .replicaRepointed, .switchoverStarted:
      .notice
    case .generationConfirmed, .sentinelBack, .sentinelSetChanged, .replicaChanged, .stopped,
      .sessionsRevoked:
      .info
    }
  }

  /// The name in kebab case, such as `master-switched`.
  package var name: String {
    "\(self)".reduce(into: "") { name, letter in
      if letter.isUppercase { name += "-" }
      name += letter.lowercased()
    }
  }
}
