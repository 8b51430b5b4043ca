// swift-tools-version: 6.2
// SPDX-License-Identifier: Apache-2.0
import PackageDescription

let strict: [SwiftSetting] = [
  .enableUpcomingFeature("ExistentialAny"),
  .enableUpcomingFeature("MemberImportVisibility"),
]

let nio: [Target.Dependency] = [
  .product(name: "NIOCore", package: "swift-nio"),
  .product(name: "NIOPosix", package: "swift-nio"),
  .product(name: "NIOConcurrencyHelpers", package: "swift-nio"),
]

let nioTLS: Target.Dependency = .product(name: "NIOSSL", package: "swift-nio-ssl")

// The build scripts set BUILD_COMMIT. SwiftPM's own git information can be stale, because it is not
// part of the key under which a manifest is cached.
let commit: String = {
  let given = Context.environment["BUILD_COMMIT"] ?? ""
  return !given.isEmpty && given.allSatisfy(\.isHexDigit) ? String(given.prefix(12)) : "unknown"
}()

/// Places each target in its subdirectory of `directory`, and gives it the common Swift settings.
func modules(in directory: String, _ targets: [Target]) -> [Target] {
  for target in targets {
    target.path = "\(directory)/\(target.name)"
    if target.type != .system { target.swiftSettings = strict }
  }
  return targets
}

// Sources/README.md shows which of these layers may import which.
let base = modules(
  in: "Sources/Base",
  [
    .target(name: "RESP"),
    .target(name: "HoldfastJSON"),
    .target(name: "Platform"),
    // Text formatting, and suggestions for misspelled names.
    .target(name: "Wording", dependencies: ["RESP"]),
    // The commit of this build. Only executables depend on it, so a new one recompiles little.
    .target(name: "CBuildCommit", cSettings: [.define("BUILD_COMMIT", to: "\"\(commit)\"")]),
    .target(name: "BuildInfo", dependencies: ["CBuildCommit", "Wording"]),
    // Two small clients: a blocking one, which needs no NIO, and a pipelined one.
    .target(name: "RESPBlockingClient", dependencies: ["RESP"]),
    .target(
      name: "RESPClient", dependencies: ["RESP", .product(name: "NIOCore", package: "swift-nio")]),
    .target(name: "Resolver", dependencies: nio),
    .target(
      name: "TLSClient", dependencies: [.product(name: "NIOCore", package: "swift-nio"), nioTLS]),
    .target(
      name: "Systemd",
      dependencies: ["CLinux", "CSystemd", "Platform", "RESP", "Wording"]),
    .target(name: "Cryptography", dependencies: ["CCrypto"]),
    .systemLibrary(name: "CCrypto", providers: [.apt(["libssl-dev"])]),
    .systemLibrary(name: "CLinux"),
    .systemLibrary(
      name: "CSystemd", pkgConfig: "libsystemd", providers: [.apt(["libsystemd-dev"])]),
    .systemLibrary(name: "CYAML", providers: [.apt(["libyaml-dev"])]),
    .systemLibrary(name: "CZlib", providers: [.apt(["zlib1g-dev"])]),
  ])

// Decisions and the data path's state machines, without I/O.
let core = modules(
  in: "Sources/Core",
  [
    .target(name: "Failover"),
    .target(name: "Doctor", dependencies: ["Failover"]),
    .target(
      name: "Sessions",
      dependencies: [
        "Cryptography", "CZlib", "HoldfastJSON", "RESP",
        .product(name: "HeapModule", package: "swift-collections"),
      ]),
    .target(
      name: "Proxy",
      dependencies: [
        "Failover", "Platform", "RESP", "Sessions", "Wording",
        .product(name: "DequeModule", package: "swift-collections"),
        .product(name: "Histogram", package: "hdrhistogram-swift"),
      ]),
  ])

let daemon = modules(
  in: "Sources/Daemon",
  [
    .target(
      name: "Monitor",
      dependencies: [
        "Doctor", "Failover", "Platform", "RESP", "RESPClient", "Resolver", "TLSClient", nioTLS,
      ] + nio),
    .target(
      name: "Gateway",
      dependencies: [
        "CLinux", "Failover", "Platform", "Proxy", "RESP", "Resolver", "Sessions", "TLSClient",
        nioTLS,
        .product(name: "NIOTLS", package: "swift-nio"),
      ] + nio),
    .target(
      name: "Settings",
      dependencies: [
        "CYAML", "Failover", "Gateway", "Platform", "Proxy", "RESP", "Monitor", "Sessions",
        "Systemd", "Wording", nioTLS, .product(name: "NIOCore", package: "swift-nio"),
      ]),
    // Administrative commands, logs, metrics, the status page and reloads.
    .target(
      name: "Operations",
      dependencies: [
        "Doctor", "Failover", "Gateway", "Platform", "Proxy", "RESP", "Resolver", "Monitor",
        "Sessions", "Settings", "Systemd", "Wording", nioTLS,
        .product(name: "Histogram", package: "hdrhistogram-swift"),
        .product(name: "NIOHTTP1", package: "swift-nio"),
        .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
      ] + nio),
    .executableTarget(
      name: "holdfastd",
      dependencies: [
        "BuildInfo", "CLinux", "Failover", "Gateway", "Operations", "Proxy", "RESP", "Resolver",
        "Monitor", "Sessions", "Settings", "Systemd", "Wording", nioTLS,
        .product(name: "ArgumentParser", package: "swift-argument-parser"),
        .product(name: "ServiceLifecycle", package: "swift-service-lifecycle"),
        .product(name: "UnixSignals", package: "swift-service-lifecycle"),
        .product(name: "Logging", package: "swift-log"),
      ] + nio,
      // A shared libdispatch must find the replacement in ThreadPriority.swift.
      linkerSettings: [.unsafeFlags(["-Xlinker", "--export-dynamic-symbol=setpriority"])]),
  ])

let tools = modules(
  in: "Sources/Tools",
  [
    // `holdfast init`: checks a deployment and writes a configuration file for it.
    .target(
      name: "Setup",
      dependencies: [
        "Doctor", "Failover", "Gateway", "Platform", "Proxy", "RESP", "Resolver", "Monitor",
        "Settings", "Wording", nioTLS,
      ]),
    // `holdfast cluster migrate`: copies a master's data to a cluster.
    .target(
      name: "Migration",
      dependencies: [
        "Failover", "Gateway", "Proxy", "RESP", "Monitor", "Sessions", "Settings", "Setup",
        "Wording",
      ]),
    // `holdfast guard`: hooks for starting and stopping a Redis node.
    .target(
      name: "ServerGuard",
      dependencies: [
        "Failover", "Monitor", "Platform", "RESP", "Settings", "Setup", "Wording", nioTLS,
      ] + nio),
    .executableTarget(
      name: "holdfast",
      dependencies: [
        "BuildInfo", "Doctor", "Failover", "HoldfastJSON", "Migration", "Platform", "RESP",
        "RESPBlockingClient", "ServerGuard", "Setup", "Wording",
        .product(name: "ArgumentParser", package: "swift-argument-parser"),
      ]),
  ])

// For apps in Swift.
let client = modules(
  in: "Sources/Client",
  [
    .target(
      name: "HoldfastClient", dependencies: ["HoldfastJSON", "RESP", "RESPClient"] + nio),
    .target(
      name: "HoldfastClientCodable", dependencies: ["HoldfastClient"]),
    .target(
      name: "HoldfastHummingbird",
      dependencies: [
        "HoldfastClient",
        .product(
          name: "Hummingbird", package: "hummingbird", condition: .when(traits: ["Hummingbird"])),
        .product(
          name: "HTTPTypes", package: "swift-http-types",
          condition: .when(traits: ["Hummingbird"])),
        .product(name: "Logging", package: "swift-log", condition: .when(traits: ["Hummingbird"])),
        .product(name: "NIOCore", package: "swift-nio"),
      ]),
    .target(
      name: "HoldfastObservability",
      dependencies: [
        "HoldfastClient",
        .product(
          name: "Logging", package: "swift-log", condition: .when(traits: ["Observability"])),
        .product(
          name: "Metrics", package: "swift-metrics", condition: .when(traits: ["Observability"])),
        .product(
          name: "Tracing", package: "swift-distributed-tracing",
          condition: .when(traits: ["Observability"])),
      ]),
  ])

let testSupport = modules(
  in: "Tests/Support",
  [
    // Real Redis and Sentinel processes, for the demo, the tests and the benchmarks.
    .target(
      name: "RedisLab",
      dependencies: ["Doctor", "Platform", "RESP", "RESPBlockingClient"]),
    .executableTarget(
      name: "holdfast-lab",
      dependencies: [
        "Doctor", "RESP", "RedisLab", "Wording",
        .product(name: "ArgumentParser", package: "swift-argument-parser"),
      ]),
    // The version of Lua that Redis embeds. The combined simulator runs the real scripts in it.
    .systemLibrary(name: "CLua", providers: [.apt(["liblua5.1-0-dev"])]),
    // A worker with in-memory I/O.
    .target(
      name: "ProxyTestKit", dependencies: ["Failover", "Proxy", "RESP", "Sessions", "TestSupport"]),
    // Seeded combinations of settings and faults, a workload, and the oracles that judge a run.
    .target(
      name: "Scenarios",
      dependencies: ["Doctor", "Gateway", "Proxy", "RESP", "Sessions", "Settings", "TestSupport"]),
    // Simulated servers and networks around the real daemon. As a test target it sees internal names.
    .testTarget(
      name: "Simulators",
      dependencies: [
        "CLua", "Failover", "Proxy", "ProxyTestKit", "RESP", "Scenarios", "Sessions", "TestSupport",
      ]),
    // Access to the project's files, temporary directories and seeded randomness.
    .target(name: "TestSupport", dependencies: ["RedisLab"]),
  ])

let layers: [Target] = base + core + daemon + tools + client + testSupport

let package = Package(
  name: "holdfast",
  // These platforms are for the client libraries. The daemon runs on Linux.
  platforms: [.macOS(.v15), .iOS(.v18)],
  products: [
    .executable(name: "holdfastd", targets: ["holdfastd"]),
    .executable(name: "holdfast", targets: ["holdfast"]),
    .executable(name: "holdfast-lab", targets: ["holdfast-lab"]),
    .library(name: "HoldfastClient", targets: ["HoldfastClient"]),
    .library(name: "HoldfastClientCodable", targets: ["HoldfastClientCodable"]),
    .library(name: "HoldfastHummingbird", targets: ["HoldfastHummingbird"]),
    .library(name: "HoldfastObservability", targets: ["HoldfastObservability"]),
    .library(name: "RESP", targets: ["RESP"]),
  ],
  // Their dependencies are built only if an app enables the trait, and never for the daemon.
  traits: [
    .trait(
      name: "Hummingbird", description: "HoldfastHummingbird: sessions as a middleware",
      enabledTraits: ["Observability"]),
    .trait(
      name: "Observability",
      description: "HoldfastObservability: commands in logs, metrics and traces"),
  ],
  dependencies: [
    .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
    .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.6"),
    .package(url: "https://github.com/apple/swift-collections", from: "1.6.0"),
    .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
    .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
    .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
    .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
    .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1", traits: []),
    .package(url: "https://github.com/apple/swift-http-types", from: "1.8.0"),
    .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
    .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.7.3"),
  ],
  targets: layers + [
    // Measures the scanners and the data path, without I/O.
    .executableTarget(
      name: "benchmarks",
      dependencies: [
        "Doctor", "Failover", "Proxy", "RESP",
        .product(name: "ArgumentParser", package: "swift-argument-parser"),
      ],
      path: "Tests/Benchmarks/Sources/benchmarks", swiftSettings: strict),

    .testTarget(
      name: "RESPTests", dependencies: ["RESP", "TestSupport"], swiftSettings: strict),
    .testTarget(
      name: "RESPClientTests",
      dependencies: [
        "RESP", "RESPBlockingClient", "RESPClient", .product(name: "NIOCore", package: "swift-nio"),
        .product(name: "NIOEmbedded", package: "swift-nio"),
      ],
      swiftSettings: strict),
    .testTarget(
      name: "FailoverTests", dependencies: ["Failover", "ProxyTestKit", "TestSupport"],
      swiftSettings: strict),
    .testTarget(
      name: "SessionsTests",
      dependencies: [
        "Cryptography", "HoldfastJSON", "RESP", "RedisLab", "Sessions", "TestSupport",
      ],
      swiftSettings: strict),
    .testTarget(
      name: "ProxyTests",
      dependencies: [
        "Failover", "Proxy", "ProxyTestKit", "RedisLab", "RESP", "Scenarios", "Sessions",
        "Simulators", "TestSupport", .product(name: "Histogram", package: "hdrhistogram-swift"),
      ],
      exclude: ["Fixtures"],
      swiftSettings: strict),
    .testTarget(name: "ResolverTests", dependencies: ["Resolver"] + nio, swiftSettings: strict),
    .testTarget(
      name: "SettingsTests",
      dependencies: [
        "Failover", "Gateway", "Proxy", "RESP", "Sessions", "Settings", "TestSupport", "Wording",
      ],
      swiftSettings: strict),
    .testTarget(
      name: "SystemdTests", dependencies: ["Systemd", "TestSupport"], swiftSettings: strict),
    .testTarget(
      name: "OperationsTests",
      dependencies: [
        "Failover", "Operations", "Proxy", "RESP", "Monitor", "Settings", "Systemd",
        "TestSupport", .product(name: "NIOHTTP1", package: "swift-nio"),
      ] + nio,
      swiftSettings: strict),
    .testTarget(
      name: "GatewayTests",
      dependencies: ["Gateway", "Proxy", "RedisLab", "Sessions", "TestSupport", nioTLS] + nio,
      swiftSettings: strict),
    .testTarget(
      name: "HoldfastClientTests",
      dependencies: [
        "HoldfastClient", "HoldfastClientCodable", "RESP", "RedisLab", "TestSupport",
        .product(name: "NIOCore", package: "swift-nio"), nioTLS,
      ],
      swiftSettings: strict),
    .testTarget(
      name: "FuzzTests",
      dependencies: [
        "Doctor", "Failover", "Proxy", "ProxyTestKit", "RESP", "Monitor", "Sessions",
        "TestSupport",
      ],
      swiftSettings: strict),
    .testTarget(
      name: "DoctorTests", dependencies: ["Doctor", "Failover", "TestSupport"],
      swiftSettings: strict),
    .testTarget(
      name: "OperatorTests",
      dependencies: [
        "Doctor", "Failover", "Gateway", "holdfast", "Migration", "Monitor", "Platform", "Proxy",
        "RESP", "ServerGuard", "Sessions", "Settings", "Setup", "TestSupport", "Wording",
        .product(name: "ArgumentParser", package: "swift-argument-parser"),
      ],
      swiftSettings: strict),
    .testTarget(
      name: "SmokeTests", dependencies: ["RESP", "RedisLab", "TestSupport"], swiftSettings: strict),
    .testTarget(
      name: "FaultTests",
      dependencies: [
        "Failover", "Proxy", "ProxyTestKit", "RedisLab", "RESP", "Scenarios", "Monitor",
        "TestSupport", "Wording",
      ],
      swiftSettings: strict),
  ],
  swiftLanguageModes: [.v6]
)

// SwiftPM links all test targets into one executable, so the quick tier of Tests/run can avoid
// compiling a target only by leaving it out of the package.
if let omitted = Context.environment["BUILD_OMITTED_TARGETS"]?.split(separator: " ") {
  package.targets.removeAll { omitted.contains($0.name[...]) }
}

// CI optimizes the targets in which the simulators spend their time. They keep every assertion of a
// debug build, including the standard library's bounds checks and the checks of exclusive access.
if let optimized = Context.environment["BUILD_OPTIMIZED_TARGETS"]?.split(separator: " ") {
  for target in package.targets where optimized.contains(target.name[...]) {
    target.swiftSettings?.append(.unsafeFlags(["-Osize", "-assert-config", "Debug"]))
  }
}
