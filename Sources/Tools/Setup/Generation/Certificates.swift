// SPDX-License-Identifier: Apache-2.0
import Glibc

/// A deployment's certificates: the operator's, or those of a private CA made with `openssl`.
struct Certificates {
  static let directoryName = "tls"

  private static let trusted = "ca.pem"
  private static let authority = "private-ca"
  private static let authorityDays = 7300
  private static let hostDays = 730

  /// The texts by file name.
  private var files: [String: String] = [:]

  init() {}

  init(directory: String) throws(SetupError) {
    for path in FileTree.paths(in: directory) where path.hasSuffix(".pem") || path.hasSuffix(".key")
    {
      files[String(path.dropFirst())] = try FileTree.read(directory + path)
    }
  }

  /// The files in reverse order of their names, so that a private CA is saved before any file that
  /// relies on it.
  var output: [OutputFile] {
    files.sorted { $0.key > $1.key }.map { .init(path: "\(Self.directoryName)/\($0)", text: $1) }
  }

  /// The reverse of ``add(to:)``.
  mutating func collect(from bundle: HostBundle) {
    files[Self.trusted] = bundle.files[bundle.authorityPath]
    guard let host = bundle.host else { return }
    files["\(host).pem"] = bundle.files[HostBundle.certificatePath]
    files["\(host).key"] = bundle.files[HostBundle.keyPath]
  }

  /// Adds files from a backup, but only the missing ones, so that an old backup cannot undo a
  /// renewal.
  ///
  /// - Returns: What the operator must still do, if anything.
  mutating func complete(for hosts: [String], from backup: String?) throws -> String? {
    let guide = "See 'Recovering the certificates' in guides/changes.md in the manual."
    let missing = hosts.first { files["\($0).pem"] == nil }
    guard let backup else {
      if let missing { throw SetupError("No record has the certificate of \(missing). \(guide)") }
      return "No host has the CA's key, which renewals and new addresses need. \(guide)"
    }
    let found = try Certificates(directory: backup).files
    let issuer = try found["\(Self.authority).pem"] ?? FileTree.read("\(backup)/\(Self.trusted)")
    files.merge(found) { own, _ in own }
    guard files[Self.trusted]?.contains(issuer) == false else { return nil }
    // Trust this CA again only if a host needs a certificate: the CA may have been retired because
    // its key had leaked.
    guard let missing else {
      throw SetupError("The hosts do not trust the CA in \(backup). Omit --certificates. \(guide)")
    }
    files[Self.trusted]? += issuer
    return "The hosts do not trust the CA in \(backup) yet. Run 'install --force' on all other "
      + "hosts before you replace \(missing). \(guide)"
  }

  /// A host gets no key but its own.
  func add(to bundle: inout HostBundle) {
    bundle.files[bundle.authorityPath] = files[Self.trusted]
    guard let host = bundle.host else { return }
    bundle.files[HostBundle.certificatePath] = files["\(host).pem"]
    bundle.files[HostBundle.keyPath] = files["\(host).key"]
  }

  /// Leaves every host with a valid certificate, or throws.
  mutating func update(
    for hosts: [String], importing source: String?, renews: Bool, _ programs: Programs
  ) throws {
    if let source {
      for host in hosts
      where FileTree.exists("\(source)/\(host).crt") && !FileTree.exists("\(source)/\(host).pem") {
        throw SetupError("Rename \(source)/\(host).crt to \(host).pem.")
      }
      var present = hosts.filter { FileTree.exists("\(source)/\($0).pem") }
      // This is how a deployment gets a new private CA.
      if FileTree.exists("\(source)/\(Self.authority).key") {
        present.append(Self.authority)
        if try FileTree.read("\(source)/\(Self.authority).key") != files["\(Self.authority).key"] {
          // A mistaken import must not destroy the only copy of the key.
          for suffix in ["pem", "key"] {
            files["previous-ca.\(suffix)"] = files["\(Self.authority).\(suffix)"]
          }
        }
      }
      for name in [Self.trusted] + present.flatMap({ ["\($0).pem", "\($0).key"] }) {
        files[name] = try FileTree.read("\(source)/\(name)")
      }
    }
    guard files[Self.trusted]?.contains("PRIVATE KEY") != true else {
      throw SetupError("\(Self.trusted) goes to every host, so remove the private key from it.")
    }
    let scratch = "/tmp/holdfast-tls-\(randomToken())"
    defer { try? FileTree.remove(scratch) }
    guard mkdir(scratch, 0o700) == 0 else { throw FileTree.failure("create", scratch) }
    for (name, text) in files { try FileTree.write(text, to: "\(scratch)/\(name)") }
    let openSSL = OpenSSL(directory: scratch, programs: programs)
    if files[Self.trusted] == nil { try openSSL.createAuthority() }
    for host in hosts {
      if renews || files["\(host).pem"] == nil || files["\(host).key"] == nil {
        guard FileTree.exists("\(scratch)/\(Self.authority).key") else {
          throw SetupError(
            "Without \(Self.directoryName)/\(Self.authority).key, no certificate can be issued. "
              + "Pass \(Self.trusted), \(host).pem and \(host).key with --certificates, or see "
              + "'Changing the CA' in guides/changes.md in the manual.")
        }
        try openSSL.requireTrustedAuthority()
        try openSSL.issue(for: host)
      }
      try openSSL.verify(host)
    }
    self = try Certificates(directory: scratch)
  }

  private struct OpenSSL {
    let directory: String
    let programs: Programs

    func createAuthority() throws {
      try create(
        authority, subject: "Holdfast CA \(randomToken().prefix(8))", days: authorityDays,
        extensions: ["basicConstraints=critical,CA:true", "keyUsage=critical,keyCertSign"])
      try FileTree.write(
        FileTree.read("\(directory)/\(authority).pem"), to: "\(directory)/\(trusted)")
    }

    func requireTrustedAuthority() throws {
      let result = try programs.run([
        "openssl", "verify", "-trusted", "\(directory)/\(trusted)", "\(directory)/\(authority).pem",
      ])
      guard result.status != 0 else { return }
      throw SetupError(
        "The private CA in \(directoryName)/\(authority).pem is no longer in \(trusted). Copy the "
          + "current CA's \(authority).pem and \(authority).key to \(directoryName)/, or pass "
          + "the hosts' certificates with --certificates.")
    }

    func issue(for host: String) throws {
      try create(
        host, subject: host, days: hostDays,
        extensions: [
          "basicConstraints=critical,CA:false", "keyUsage=critical,digitalSignature",
          "extendedKeyUsage=serverAuth,clientAuth", "subjectAltName=IP:\(host)",
        ],
        signer: ["-CA", "\(directory)/\(authority).pem", "-CAkey", "\(directory)/\(authority).key"])
    }

    func verify(_ host: String) throws {
      let (certificate, key) = ("\(directory)/\(host).pem", "\(directory)/\(host).key")
      // The servers also connect to each other.
      for purpose in ["sslserver", "sslclient"] {
        let result = try programs.run([
          "openssl", "verify", "-trusted", "\(directory)/\(trusted)", "-untrusted", certificate,
          "-purpose", purpose, "-verify_ip", host, certificate,
        ])
        guard result.status == 0 else {
          throw SetupError(
            "\(host).pem must be current, issued by a CA in \(trusted) for that IP address, and "
              + "valid for servers and clients. Pass such a file with --certificates, or issue "
              + "one from the private CA with --renew-certificates.")
        }
      }
      let expected = try programs.require([
        "openssl", "x509", "-in", certificate, "-noout", "-pubkey",
      ])
      let actual = try programs.run(["openssl", "pkey", "-in", key, "-passin", "pass:", "-pubout"])
      guard actual.output == expected else {
        throw SetupError("\(host).key must be the unencrypted key of \(host).pem.")
      }
    }

    private func create(
      _ name: String, subject: String, days: Int, extensions: [String], signer: [String]? = nil
    ) throws {
      let key = "\(directory)/\(name).key"
      try programs.require([
        "openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out",
        key,
      ])
      // With -key and -CA in one command, OpenSSL 3.5 prints a warning.
      let (tool, request) = (["openssl", "req", "-config", "/dev/null"], "\(directory)/request")
      var input = ["-new", "-key", key, "-subj", "/CN=\(subject)"]
      if let signer {
        try programs.require(tool + input + ["-out", request])
        input = ["-in", request, "-copy_extensions", "none"] + signer
      }
      let output = ["-x509", "-days", "\(days)", "-out", "\(directory)/\(name).pem"]
      try programs.require(tool + input + output + extensions.flatMap { ["-addext", $0] })
    }
  }
}
