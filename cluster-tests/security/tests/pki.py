"""Certificates from a library other than the one that Orbit uses."""

import ssl
import uuid
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from orbit_nodes.process import HOST

PEER_NAME = "node.orbit.internal"
MALFORMED = "-----BEGIN CERTIFICATE-----\nbm90IERFUg==\n-----END CERTIFICATE-----\n"


class Certificate:
    """A certificate and its key. It was issued `age` days ago and has `days` left. Without an issuer, it is a CA."""

    def __init__(self, sandbox, name, issuer=None, days=365, age=10, is_ca=False):
        self.sandbox, self.issuer = sandbox, issuer or self
        self.key = ec.generate_private_key(ec.SECP256R1())
        self.subject = x509.Name.from_rfc4514_string(f"CN={name}")
        now = datetime.now(UTC).replace(microsecond=0)
        self.expires = now + timedelta(days=days)
        names = [x509.DNSName(name), x509.IPAddress(ip_address(HOST))]
        signed = (
            x509.CertificateBuilder(self.issuer.subject, self.subject, self.key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(now - timedelta(days=age))
            .not_valid_after(self.expires)
            .add_extension(x509.BasicConstraints(ca=is_ca or issuer is None, path_length=None), critical=True)
            .add_extension(x509.SubjectAlternativeName(names), critical=False)
            .sign(self.issuer.key, SHA256())
        )
        self.der, self.pem = signed.public_bytes(Encoding.DER), signed.public_bytes(Encoding.PEM).decode()
        self.key_pem = self.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
        self.file, self.key_file = (sandbox.write(f"{uuid.uuid4()}.pem", text) for text in (self.pem, self.key_pem))

    def issue(self, name=PEER_NAME, **options):
        return Certificate(self.sandbox, name, self, **options)

    def install(self, certificate=None):
        """Writes or replaces the files of nodes that trust this CA, and returns their settings."""
        certificate = certificate or self.issue()
        return {
            "tls_cert": self.sandbox.write("node.pem", certificate.pem),
            "tls_key": self.sandbox.write("node-key.pem", certificate.key_pem),
            "tls_ca": self.file,
        }

    def client(self, certificate=None):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.file)
        if certificate:
            context.load_cert_chain(certificate.file, certificate.key_file)
        return context
