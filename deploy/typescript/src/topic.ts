// The requests to one topic, with retries and failover.
import { setTimeout as sleep } from "node:timers/promises";
import type { paths } from "./schema.js";

const BACKOFF_MS_MIN = 100;
const BACKOFF_MS_MAX = 2_000;
/** The client errors that pass. A topic returns 404 until its first message. */
const RETRIED_STATUSES = [404, 408, 429];

type Verb = "lease" | "extend" | "ack" | "nack";
type Operation<V extends Verb> = paths[`/v1/topics/{topic}/${V}`]["post"];
type RequestBody<V extends Verb> = Operation<V>["requestBody"]["content"]["application/json"];
export type ResponseBody<V extends Verb> = Operation<V>["responses"][200]["content"]["application/json"];

export interface ConnectionOptions {
  /** The URLs of the nodes' admin listeners. Defaults to the comma-separated `STOCKRAFT_NODE`. */
  nodes?: string[];
  /** A token with the scope `queue`. Defaults to `STOCKRAFT_TOKEN`. */
  token?: string;
  /** Receives the errors from which the worker recovers. Defaults to `console.error`. */
  onError?: (error: unknown) => void;
}

/** An error response of a node. */
export class ApiError extends Error {
  override readonly name = "ApiError";

  constructor(readonly status: number, message: string) {
    super(message);
  }
}

/** Waits, and returns early if the signal aborts. */
export async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await sleep(ms, undefined, { signal }).catch(() => {});
}

export class TopicClient {
  readonly onError: (error: unknown) => void;
  readonly #urls: string[];
  readonly #headers: Headers;
  /** The index of the node that succeeded last. */
  #preferred = 0;

  constructor(topic: string, options: ConnectionOptions) {
    const { nodes = process.env.STOCKRAFT_NODE?.split(","), token = process.env.STOCKRAFT_TOKEN } = options;
    if (!nodes?.length || !nodes.every((node) => /^\s*https?:\/\//.test(node) && URL.canParse(node))) {
      throw new TypeError("set STOCKRAFT_NODE or `nodes` to URLs such as http://127.0.0.1:8081");
    }
    if (!token) throw new TypeError("set STOCKRAFT_TOKEN or `token`");
    this.#urls = nodes.map((node) => `${node.trim().replace(/\/$/, "")}/v1/topics/${encodeURIComponent(topic)}`);
    this.#headers = new Headers({ authorization: `Bearer ${token}`, "content-type": "application/json" });
    this.onError = options.onError ?? console.error;
  }

  /**
   * Tries the nodes in turn, each for `timeoutMs`. Returns nothing once `giveUp` aborts, but finishes the attempt in flight.
   * Throws only if all nodes reject the request, because a node that lags may not know the token yet.
   */
  async send<V extends Verb>(verb: V, body: RequestBody<V>, timeoutMs: number, giveUp: AbortSignal): Promise<ResponseBody<V> | undefined> {
    const first = this.#preferred;
    const statuses = new Map<number, number>();
    for (let backoffMs = BACKOFF_MS_MIN; ; backoffMs = Math.min(2 * backoffMs, BACKOFF_MS_MAX)) {
      let rejections = 0;
      for (const offset of this.#urls.keys()) {
        if (giveUp.aborted) return undefined;
        const node = (first + offset) % this.#urls.length;
        try {
          const response = await this.#post(`${this.#urls[node]}/${verb}`, body, timeoutMs);
          this.#preferred = node;
          return response as ResponseBody<V>;
        } catch (error) {
          const status = error instanceof ApiError ? error.status : 0;
          if (status >= 400 && status < 500 && !RETRIED_STATUSES.includes(status)) rejections += 1;
          if (rejections === this.#urls.length) throw error;
          // An outage is reported once, not with each retry.
          if (statuses.get(node) !== status) this.onError(error);
          statuses.set(node, status);
        }
      }
      await pause((backoffMs * (1 + Math.random())) / 2, giveUp);
    }
  }

  async #post(url: string, body: unknown, timeoutMs: number): Promise<unknown> {
    const request = { method: "POST", headers: this.#headers, body: JSON.stringify(body), signal: AbortSignal.timeout(timeoutMs) };
    const response = await fetch(url, request).catch((cause) => {
      throw new Error(`${url} does not respond`, { cause });
    });
    if (!response.ok) throw new ApiError(response.status, `${url} responds with ${response.status}: ${await response.text()}`);
    return response.json();
  }
}
