// SPDX-License-Identifier: Apache-2.0
import Doctor
import Failover
import Gateway
import Glibc
import Proxy
import Sessions
import Settings

extension DeploymentFacts {
  /// Adds the facts from this host's settings, files and limits.
  mutating func look(at settings: Settings, reservedDescriptorCount: Int) {
    let usesSentinel = settings.redis.address == nil && !settings.cluster.isEnabled
    masterName = usesSentinel ? settings.sentinel.master : nil
    sentinelsKnowRenamedCommands = settings.sentinel.knowsRenamedCommands
    seedCount = Set(settings.sentinel.addresses).count
    waitMilliseconds = settings.gateway.proxy.waitMilliseconds
    perUserMax = settings.gateway.proxy.sessions.perUserMax
    drainMilliseconds = settings.drainMilliseconds
    failover = settings.failover
    isExactlyOnce = settings.durability.exactlyOnce
    writeRule = settings.durability.writeRule
    isRedisEncrypted = settings.redis.tls.enabled
    isAuthenticated = settings.redis.passwordFile != nil
    appCommands = settings.appCommands
    descriptorsMax = OpenFiles.countMax
    descriptorsNeeded = settings.gateway.proxy.clientsMax + reservedDescriptorCount
    dedicatedMax =
      settings.gateway.workerCount
      * (settings.gateway.proxy.dedicatedMax + settings.gateway.proxy.blockingMax)
    memoryBytesMax = HostLimits.memoryBytesMax
    memoryBytesNeeded = settings.memoryBytesNeeded
    requestBytesMax = settings.gateway.proxy.requestBytesMax
    replyBytesMax = settings.gateway.proxy.outputBytesPerClientMax
    backlogMax = HostLimits.backlogMax
    backlogNeeded = settings.listen.backlog
    let (redis, sentinel) = (settings.redis.tls, settings.sentinel.tls)
    readableSecrets = settings.readableSecrets.map { NamedFile(key: $0.key, path: $0.path) }
    unverifiedTLS = [("redis.tls.verify", redis), ("sentinel.tls.verify", sentinel)]
      .filter { $0.1.enabled && $0.1.verify == .none }.map(\.0)
    certificates = settings.certificateFiles.compactMap { key, path in
      guard let end = CertificateWatch.end(ofFile: path, key: key) else { return nil }
      return NamedFile(key: key, path: path, daysLeft: Self.daysLeft(until: end, now: time(nil)))
    }
  }
}
