"""The node on which this program runs."""

from __future__ import annotations

import ipaddress

from .._errors import Error, invalid
from .client import Backoff, Client, final_error, is_transient
from .http import Agent, NoResponseError
from .settings import Address


def own_node(client: Client, remedy: str) -> str:
    """Return the node's name. Calls may fail over to any agent, so this asks only the addresses of this machine."""
    client.run(lambda _: None)  # starts a personal agent, and finds the socket

    agents = [agent for agent in client._configured if _is_on_this_machine(agent.address)]
    if not agents and client._local:
        agents = [client._local]
    if not agents:
        problem = "this node is known only through its agent's unix socket or a loopback address"
        raise invalid("addr", f"{problem}: connect to one of them, or {remedy}")

    backoff = Backoff(client.settings.retry_for)
    while True:
        try:
            return _first_node(agents, client.settings.timeout)
        except Error as e:
            if not (isinstance(e, NoResponseError) or is_transient(e)) or not backoff.wait(e.retry_after):
                raise final_error(e, uncertain=False) from None


def _first_node(agents: list[Agent], timeout: float) -> str:
    """Return the node of the first address that answers, or raise the first error."""
    errors = []
    for agent in agents:
        try:
            return str(agent.request("GET", "/v1/status?brief=true", timeout=timeout).json()["node"])
        except Error as e:
            errors.append(e)

    # An agent that asks for a token runs, unlike those at the other default addresses.
    raise next((e for e in errors if e.code == "unauthorized"), errors[0])


def _is_on_this_machine(address: Address) -> bool:
    if address.socket or address.host == "localhost":
        return True

    try:
        return ipaddress.ip_address(address.host).is_loopback
    except ValueError:  # it is a host name
        return False
