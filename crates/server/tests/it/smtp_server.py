"""An SMTP server on loopback that prints each email as JSON. Arguments: the port, and the security."""

import email
import email.policy
import json
import signal
import ssl
import sys

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult


class Handler:
    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("unknown"):
            return f"550 {address} does not exist"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        message = email.message_from_bytes(envelope.content, policy=email.policy.default)
        seen = {name: str(value) for name, value in message.items()}
        seen.update(
            recipients=envelope.rcpt_tos, body=message.get_content(), has_login=bool(session.authenticated)
        )
        print("email", json.dumps(seen), flush=True)
        return "250 OK"


def authenticate(server, session, envelope, mechanism, login):
    return AuthResult(success=(login.login, login.password) == (b"my-game", b"s3cret"), handled=False)


port, security = sys.argv[1:]
options = {}
if security != "none":
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain("smtp.pem", "smtp.key")
    # aiosmtpd counts only STARTTLS as encryption.
    options = {
        "ssl_context" if security == "tls" else "tls_context": context,
        "auth_require_tls": security != "tls",
    }

Controller(
    Handler(), hostname="127.0.0.1", port=int(port), ready_timeout=60, authenticator=authenticate, **options
).start()
print("listening", flush=True)
signal.pause()
