#!/usr/bin/env python3
"""An adapter: the page through which stockraft reads and sets the quantities of any shop, and asks for its orders.

It is also a small shop of its own, which keeps products and orders in SQLite. To connect your shop, write
`set_quantity`, `get_quantity`, `list_changes` and `find_listings` anew, and send its orders as `tell_orders` does.
docs/channels/generic.md has the protocol, and docs/channels/checkout.md that of `may_sell`.

    export ADAPTER_SECRET=whsec_...                  # `secrets` of the channel in the node's config
    export ADAPTER_WEBHOOKS=http://127.0.0.1:8080/webhooks/webshop
    export ADAPTER_PAIRING=$(stockraft channel checkout webshop --pair)   # optional: asks before each sale
    python3 deploy/examples/adapter.py 9100 webshop.db MUG-01=10 TEE-M=5
    curl http://127.0.0.1:9100/                      # what customers can buy
    curl http://127.0.0.1:9100/buy -d '{"sku": "MUG-01", "quantity": 2}'   # with "pays": false, the payment fails
    curl http://127.0.0.1:9100/ship -d '{"order": 1, "quantity": 1}'       # also /void, /cancel and /refund
"""
import base64
import hashlib
import hmac
import json
import os
import sqlite3
import sys
import threading
import time
import urllib.request
import uuid
from contextlib import closing
from datetime import datetime, timedelta, timezone
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

KEY = base64.b64decode(os.environ["ADAPTER_SECRET"].removeprefix("whsec_"))
WEBHOOKS = os.environ["ADAPTER_WEBHOOKS"]
PORT, DATABASE, PRODUCTS = int(sys.argv[1]), sys.argv[2], [word.partition("=") for word in sys.argv[3:]]
PAGE = 100
ORDERS = "SELECT id, changed, placed, sku, quantity, fulfilled, returned FROM orders"
# The effect of one unit on an order's quantity, fulfilled and returned, and on the units for sale.
CHANGES = {"/ship": (0, 1, 0, 0), "/void": (0, -1, 0, 0), "/cancel": (-1, 0, 0, 1), "/refund": (0, 0, 1, 1)}
BODY_BYTES_MAX = 1 << 20
PAIRING = json.loads(base64.b64decode(os.environ.get("ADAPTER_PAIRING", "")) or "null")
CHECKOUT_WAIT_S = float(os.environ.get("ADAPTER_CHECKOUT_WAIT_S", 2))
CHECKOUT_PAUSE_S = 30
checkout = {"urls": [], "unchecked": 0, "paused_until": 0}


def database():
    return closing(sqlite3.connect(DATABASE, timeout=5, isolation_level=None))


def timestamp(previous="1970-01-01T00:00:00.000Z"):
    """The time of a change, always later than the order's previous one. It has the format of `since`, which sorts as text."""
    earliest = datetime.fromisoformat(previous.replace("Z", "+00:00")) + timedelta(milliseconds=1)
    return max(datetime.now(timezone.utc), earliest).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def signature(message_id, seconds, body, key=KEY):
    signed = f"{message_id}.{seconds}.".encode() + body
    return "v1," + base64.b64encode(hmac.new(key, signed, hashlib.sha256).digest()).decode()


def post(url, message_id, message, key, timeout):
    body, seconds = json.dumps(message).encode(), str(int(time.time()))
    headers = {"content-type": "application/json", "webhook-id": message_id,
               "webhook-timestamp": seconds, "webhook-signature": signature(message_id, seconds, body, key)}
    with urllib.request.urlopen(urllib.request.Request(url, body, headers), timeout=timeout) as response:
        return response.read()


def is_signed(headers, body):
    message_id, seconds = headers.get("webhook-id", ""), headers.get("webhook-timestamp", "")
    is_fresh = seconds.isdecimal() and abs(time.time() - int(seconds)) < 300
    expected = signature(message_id, seconds, body).encode()
    given = headers.get("webhook-signature", "").encode().split()
    return is_fresh and any(hmac.compare_digest(expected, code) for code in given)


def set_quantity(shop, row):
    """Sets a quantity only in place of the one that stockraft knows: a sale meanwhile must not be overwritten."""
    change = "UPDATE products SET units = ? WHERE sku = ? AND units = ?"
    if shop.execute(change, (row["quantity"], row["listing"], row["shown"])).rowcount:
        return {"sku": row["sku"], "status": "done"}
    found = get_quantity(shop, row)
    return {"status": "differs", **found}


def get_quantity(shop, row):
    found = shop.execute("SELECT units FROM products WHERE sku = ?", (row["listing"],)).fetchone()
    return {"sku": row["sku"], "shown": found[0]} if found else {"sku": row["sku"], "status": "not_found"}


def list_changes(shop, data):
    """Orders since a time, the oldest change first. A page begins after the last order of the page before."""
    changed, after = (data.get("page") or data["since"] + " 0").split()
    query = f"{ORDERS} WHERE (changed, id) > (?, ?) ORDER BY changed, id LIMIT ?"
    found = shop.execute(query, (changed, int(after), PAGE)).fetchall()
    following = f"{found[-1][1]} {found[-1][0]}" if len(found) == PAGE else None
    return {"deliveries": [delivery(order) for order in found], "next": following}


def find_listings(shop, condition, value):
    """The catalogue, which is optional. The id of a listing is its SKU in this shop."""
    found = shop.execute(f"SELECT sku, units FROM products WHERE {condition} ORDER BY sku LIMIT ?", (value, PAGE))
    listings = [{"listing": sku, "sku": sku, "quantity": units, "tracked": True} for sku, units in found]
    return {"listings": listings, "next": listings[-1]["sku"] if len(listings) == PAGE else None}


def delivery(order):
    """The event for any change: the whole order as it is now."""
    number, changed, placed, sku, quantity, fulfilled, returned = order
    lines = [{"id": "1", "sku": sku, "quantity": quantity, "fulfilled": fulfilled, "returned": returned}]
    data = {"order": str(number), "placed_at": placed, "lines": lines}
    return {"type": "order.updated", "timestamp": changed, "data": data}


def ask(request):
    """Sends a request of the checkout to one node after the other. The result is empty if none responds."""
    request = {**request, "at_ms": int(time.time() * 1000)}
    key = base64.b64decode(PAIRING["secret"].removeprefix("whsec_"))
    urls = dict.fromkeys(PAIRING["urls"] + checkout["urls"])
    for url in urls:
        try:
            return json.loads(post(url, uuid.uuid4().hex, request, key, CHECKOUT_WAIT_S / len(urls)))
        except (OSError, ValueError, HTTPException) as error:
            print(url, "failed:", error, flush=True)
    return {}


def may_sell(order, sku, quantity):
    """Holds the units before the payment. Without a response the sale proceeds, and the next ones do not wait."""
    if time.monotonic() >= checkout["paused_until"]:
        response = ask({"type": "hold", "order": str(order), "lines": [{"listing": sku, "quantity": quantity}]})
        if response:
            return response.get("result") != "refused"
        checkout["paused_until"] = time.monotonic() + CHECKOUT_PAUSE_S
    checkout["unchecked"] += 1
    return True


def send_status():
    while PAIRING:
        checkout["urls"] = ask({"type": "status", "unchecked": checkout["unchecked"]}).get("urls", checkout["urls"])
        time.sleep(60)


def buy(shop, basket):
    """A customer buys: the shop takes the units off what it shows, and keeps the order."""
    sku, quantity = basket["sku"], int(basket["quantity"])
    take = "UPDATE products SET units = units - ? WHERE sku = ? AND units >= ?"
    if quantity < 1 or not shop.execute(take, (quantity, sku, quantity)).rowcount:
        return {"error": "there are not so many"}
    order = "INSERT INTO orders (sku, quantity, placed, changed) VALUES (?, ?, ?, ?)"
    now = timestamp()
    number = shop.execute(order, (sku, quantity, now, now)).lastrowid
    is_refused = PAIRING and not may_sell(number, sku, quantity)
    if not is_refused and basket.get("pays", True):
        return {"order": number}
    if PAIRING and not is_refused:
        ask({"type": "release", "order": str(number)})
    # A rollback would give the number to the next order.
    shop.execute("DELETE FROM orders WHERE id = ?", (number,))
    shop.execute("UPDATE products SET units = units + ? WHERE sku = ?", (quantity, sku))
    return {"error": "out of stock" if is_refused else "the payment failed"}


def change_order(shop, effect, request):
    """Ships units, voids their shipment, cancels them, or refunds and restocks shipped ones."""
    order, units = shop.execute(f"{ORDERS} WHERE id = ?", (request["order"],)).fetchone(), int(request["quantity"])
    if not order:
        return {"error": "there is no such order"}
    number, changed, _, sku, *totals = order
    quantity, fulfilled, returned, restocked = (total + units * sign for total, sign in zip([*totals, 0], effect))
    if units < 1 or not returned <= fulfilled <= quantity:
        return {"error": "the order does not have these units"}
    shop.execute("UPDATE orders SET quantity = ?, fulfilled = ?, returned = ?, changed = ?, told = 0 WHERE id = ?",
                 (quantity, fulfilled, returned, timestamp(changed), number))
    shop.execute("UPDATE products SET units = units + ? WHERE sku = ?", (restocked, sku))
    return {"order": number}


def tell_orders():
    """Sends each changed order until a node has taken it. If this process dies, it goes on after its next start."""
    while True:
        time.sleep(0.1)
        try:
            with database() as shop:
                for order in shop.execute(f"{ORDERS} WHERE NOT told ORDER BY id").fetchall():
                    number, changed = order[:2]
                    # Each state has its own id, and a change during the call stays untold.
                    post(WEBHOOKS, f"order-{number}-{''.join(filter(str.isdigit, changed))}", delivery(order), KEY, 10)
                    shop.execute("UPDATE orders SET told = 1 WHERE id = ? AND changed = ?", (number, changed))
        except (OSError, sqlite3.Error) as error:
            print("orders are told later:", error, flush=True)
            time.sleep(1)


def respond(shop, path, asked):
    if path == "/buy":
        return 200, buy(shop, asked)
    if path in CHANGES:
        return 200, change_order(shop, CHANGES[path], asked)
    kind, data = asked["type"], asked["data"]
    if kind == "quantities.set":
        return 200, {"rows": [set_quantity(shop, row) for row in data["rows"]]}
    if kind == "quantities.get":
        return 200, {"rows": [get_quantity(shop, row) for row in data["rows"]]}
    if kind == "changes.list":
        return 200, list_changes(shop, data)
    if kind == "catalogue.list":
        return 200, find_listings(shop, "sku > ?", data.get("page") or "")
    if kind == "catalogue.get":
        found = find_listings(shop, "sku = ?", data["id"])
        return 200, found if found["listings"] else {"deleted": data["id"]}
    return 400, {"error": f"the type {kind} is unknown"}


class Page(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(min(int(self.headers.get("content-length", 0)), BODY_BYTES_MAX))
        if self.path not in ("/buy", "/stockraft", *CHANGES):
            return self.answer(404, {"error": "there is no such page"})
        if self.path == "/stockraft" and not is_signed(self.headers, body):
            return self.answer(401, {"error": "the signature is wrong"})
        try:
            with database() as shop:
                shop.execute("BEGIN IMMEDIATE")
                status, said = respond(shop, self.path, json.loads(body))
                shop.execute("COMMIT")
        except (KeyError, TypeError, ValueError) as error:
            status, said = 400, {"error": f"the request is not understood: {error!r}"}
        return self.answer(status, said)

    def do_GET(self):
        with database() as shop:
            self.answer(200, dict(shop.execute("SELECT sku, units FROM products ORDER BY sku").fetchall()))

    def answer(self, status, said):
        body = json.dumps(said).encode()
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


with database() as new:
    new.execute("CREATE TABLE IF NOT EXISTS products (sku TEXT PRIMARY KEY, units INTEGER NOT NULL DEFAULT 0)")
    new.execute("CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY AUTOINCREMENT, sku TEXT NOT NULL,"
                " quantity INTEGER NOT NULL, fulfilled INTEGER NOT NULL DEFAULT 0, returned INTEGER NOT NULL DEFAULT 0,"
                " placed TEXT NOT NULL, changed TEXT NOT NULL, told INTEGER NOT NULL DEFAULT 0)")
    new.executemany("INSERT OR IGNORE INTO products VALUES (?, ?)", [(sku, int(units or 0)) for sku, _, units in PRODUCTS])
threading.Thread(target=tell_orders, daemon=True).start()
threading.Thread(target=send_status, daemon=True).start()
ThreadingHTTPServer(("127.0.0.1", PORT), Page).serve_forever()
