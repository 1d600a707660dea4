// Leases messages, runs a handler for each, and reports the outcome.
//
// No request has an idempotency key: a lease whose response is lost expires, and the other requests are safe to repeat.
// Keys would make each idle poll a commit, and push other programs' keys out of the cluster's table.
import { format } from "node:util";
import type { components } from "./schema.js";
import { type ConnectionOptions, type ResponseBody, TopicClient, pause } from "./topic.js";

/** The length of a long poll. A stop waits for it, because a cancelled poll could leave messages leased. */
const WAIT_SECONDS = 2;
/** A node without a majority responds after 5 seconds. */
const TIMEOUT_MS = 7_000;
const CONCURRENCY_MAX = 1_000;
const REASON_BYTES_MAX = 200;

/** The type of each topic's bodies. Add your own topics by declaration merging. */
export interface Topics {
  "orders.changed": components["schemas"]["OrderChanged"];
  "stock.changed": components["schemas"]["StockChanged"];
}

type LeasedMessage = ResponseBody<"lease">["messages"][number];
export type Message<Topic extends string> = Omit<LeasedMessage, "body"> & { body: Topic extends keyof Topics ? Topics[Topic] : unknown };

/** Finishes a message by returning, or has it retried by throwing. The signal aborts if the lease is lost. */
export type Handler<Topic extends string> = (message: Message<Topic>, signal: AbortSignal) => unknown;

export interface WorkerOptions extends ConnectionOptions {
  /** The group of workers that share the messages. Defaults to `default`. */
  group?: string;
  /** The most handlers that run at once. Defaults to 1. */
  concurrency?: number;
  /** The time after which the messages of a dead worker go to another. Defaults to 30. */
  leaseSeconds?: number;
  /** The process signals that stop the worker. Defaults to SIGINT and SIGTERM. */
  signals?: string[];
}

export class Worker<Topic extends string> {
  readonly #client: TopicClient;
  readonly #handler: Handler<Topic>;
  readonly #options: Required<Omit<WorkerOptions, keyof ConnectionOptions>>;
  readonly #stopping = new AbortController();
  #running?: Promise<void>;

  constructor(topic: Topic, handler: Handler<Topic>, options: WorkerOptions = {}) {
    const { group = "default", concurrency = 1, leaseSeconds = 30, signals = ["SIGINT", "SIGTERM"] } = options;
    if (typeof handler !== "function") throw new TypeError("the handler must be a function");
    if (!Number.isInteger(concurrency) || concurrency < 1 || concurrency > CONCURRENCY_MAX) {
      throw new RangeError(`concurrency: 1 to ${CONCURRENCY_MAX}`);
    }
    this.#client = new TopicClient(topic, options);
    this.#handler = handler;
    this.#options = { group, concurrency, leaseSeconds, signals };
  }

  /** Works until it is stopped. Rejects if all nodes refuse to lease, as they do for a revoked token. */
  run(): Promise<void> {
    return (this.#running ??= this.#leaseUntilStopped());
  }

  /** Stops leasing, and waits until all leased messages are handled. A handler must not await this. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.allSettled([this.#running]);
  }

  async #leaseUntilStopped(): Promise<void> {
    const { group, concurrency, leaseSeconds, signals } = this.#options;
    const stopping = this.#stopping.signal;
    const active = new Set<Promise<void>>();
    const stop = () => this.#stopping.abort();
    for (const signal of signals) process.once(signal, stop);
    try {
      while (!stopping.aborted) {
        const request = { group, max: concurrency - active.size, lease_s: leaseSeconds, wait_s: WAIT_SECONDS };
        const leased = await this.#client.send("lease", request, WAIT_SECONDS * 1_000 + TIMEOUT_MS, stopping);
        for (const message of leased?.messages ?? []) {
          const work = this.#handle(message).catch(this.#client.onError).finally(() => active.delete(work));
          active.add(work);
        }
        if (active.size >= concurrency) await Promise.race(active);
      }
    } finally {
      await Promise.all(active);
      for (const signal of signals) process.off(signal, stop);
    }
  }

  async #handle(message: LeasedMessage): Promise<void> {
    const leaseMs = this.#options.leaseSeconds * 1_000;
    // A frozen node must leave time to try another before the lease expires.
    const timeoutMs = Math.min(TIMEOUT_MS, Math.ceil(leaseMs / 4));
    const leases = [message.lease];
    const [lost, handled] = [new AbortController(), new AbortController()];
    const lose = () => lost.abort(new Error(`the lease of message ${message.id} has ended, so it may be delivered again`));
    const expiry = setTimeout(lose, leaseMs);

    const renew = async () => {
      for (;;) {
        await pause(leaseMs / 3, handled.signal);
        const renewed = await this.#client.send("extend", { leases, lease_s: leaseMs / 1_000 }, timeoutMs, handled.signal);
        if (handled.signal.aborted || lost.signal.aborted) return;
        if (renewed?.results[0].outcome !== "done") return lose();
        expiry.refresh();
      }
    };
    renew().catch(this.#client.onError);

    const reason = await this.#failureOf(message, lost.signal);
    handled.abort();
    clearTimeout(expiry);
    // A lease that seems lost may still hold, so the outcome is sent in any case.
    const giveUp = AbortSignal.timeout(Math.ceil(leaseMs));
    const settled = await (reason === undefined
      ? this.#client.send("ack", { leases }, timeoutMs, giveUp)
      : this.#client.send("nack", { leases, reason }, timeoutMs, giveUp));
    if (settled?.results[0].outcome !== "done") {
      lose();
      throw lost.signal.reason;
    }
  }

  /** Runs the handler, and returns the reason if it fails. */
  async #failureOf(message: LeasedMessage, signal: AbortSignal): Promise<string | undefined> {
    try {
      await this.#handler(message as Message<Topic>, signal);
      return undefined;
    } catch (error) {
      this.#client.onError(error);
      return Buffer.from(error instanceof Error ? error.message : format("%s", error)).toString("utf8", 0, REASON_BYTES_MAX);
    }
  }
}
