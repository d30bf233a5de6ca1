// Calls the member's RPCs as JSON. The messages are defined in proto/console.proto and proto/rpc.proto.
import { useEffect, useState } from "preact/hooks";

export interface Session {
  member?: string;
  user?: string;
  admin?: boolean;
  has_leader?: boolean;
  writable?: boolean;
  cluster_id?: string;
  client_url?: string;
  replication_role?: string;
  diagnosis_only?: boolean;
}
export interface KeyGroup {
  key?: string;
  folder?: boolean;
  keys?: string;
  bytes?: string;
  history_bytes?: string;
  revisions?: string;
  writes?: string;
}
export interface KeyList {
  entries?: KeyGroup[];
  next?: string;
}
export interface KeyValue {
  value?: string;
  create_revision: string;
  mod_revision: string;
  version: string;
  lease?: string;
}

export class ApiError extends Error {
  constructor(
    readonly kind: "disconnected" | "unavailable" | "login" | "forbidden" | "other",
    message: string,
  ) {
    super(message);
  }
}

/** Emits "login" when a call needs a new login, and "refresh" when all queries should run again. */
export const events = new EventTarget();
export const refresh = (): boolean => events.dispatchEvent(new Event("refresh"));

function errorOf(code: number, message: string): ApiError {
  const text = message.replace(/^(etcdserver|fairlead): (mvcc: )?/, "");
  if (code === 16 || /^(user name is empty|revision of auth store is old)/.test(text)) return new ApiError("login", text);
  return new ApiError(code === 7 ? "forbidden" : [1, 2, 4, 13, 14].includes(code) ? "unavailable" : "other", text);
}

export async function call<T>(method: string, request: object = {}): Promise<T> {
  const token = sessionStorage.getItem("token");
  let response: Response;
  let body: T & { code: number; message: string };
  try {
    response = await fetch(`api/${method}`, {
      method: "POST",
      headers: { "Content-Type": "application/json", "X-Fairlead-Console": "1", ...(token && { Authorization: token }) },
      body: JSON.stringify(request),
      signal: AbortSignal.timeout(method.endsWith("/Session") ? 5000 : 15_000),
    });
    body = response.status === 413 ? { code: 3, message: "request is too large" } : await response.json();
  } catch {
    throw new ApiError("disconnected", "the member does not respond");
  }
  if (response.ok) return body;
  if (!body.code) throw new ApiError("disconnected", "a proxy cannot reach the member");
  const error = errorOf(body.code, body.message);
  if (error.kind === "login" && token === sessionStorage.getItem("token")) events.dispatchEvent(new Event("login"));
  throw error;
}

export interface Query<T> {
  data?: T;
  error?: ApiError;
}

/**
 * Loads data when `inputs` change, and again every `seconds` while the tab is visible. With 0, it repeats only after errors.
 * Slow queries repeat less often, which limits the load on the member. The last data is kept during an outage.
 */
export function useQuery<T>(load: (previous?: T) => Promise<T>, inputs: unknown[], seconds: number): Query<T> {
  const id = JSON.stringify(inputs);
  const [state, setState] = useState<Query<T> & { id?: string }>({});
  useEffect(() => {
    let data: T | undefined;
    let timer = 0;
    let latest = 0;
    const poll = (): void => {
      if (document.hidden) timer = setTimeout(poll, 500);
      else void run();
    };
    const run = async (): Promise<void> => {
      clearTimeout(timer);
      const attempt = ++latest;
      const began = performance.now();
      const result: Query<T> = await load(data).then(
        (loaded) => ({ data: loaded }),
        (error: ApiError) => ({ error }),
      );
      if (attempt !== latest) return;
      if (!result.error || result.error.kind === "forbidden" || result.error.kind === "other") data = result.data;
      setState({ id, data, error: result.error });
      const pause = Math.min(Math.max(seconds * 1000, 50 * (performance.now() - began)), seconds * 3000);
      if (result.error || seconds) timer = setTimeout(poll, result.error ? 2000 : pause);
    };
    void run();
    events.addEventListener("refresh", run);
    return () => {
      latest++;
      clearTimeout(timer);
      events.removeEventListener("refresh", run);
    };
  }, [id, seconds]);
  return state.id === id ? state : {};
}

export const useCall = <T>(method: string, request: object, seconds: number): Query<T> =>
  useQuery(() => call<T>(method, request), [method, request], seconds);
