// The frame around the pages: navigation, login, color scheme and connection state.
import { render, type VNode } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { AccessPage } from "./access";
import { call, events, refresh, type Session, useCall } from "./api";
import { AuditPage } from "./audit";
import { clusterText, Dialog, Empty, fieldOf, Loaded } from "./components";
import { KeysPage } from "./keys";
import { LeasesPage } from "./leases";
import { OverviewPage } from "./overview";
import { currentRoute, link } from "./route";
import { UsagePage } from "./usage";

const PAGES = [
  { name: "overview", title: "Overview", Page: OverviewPage },
  { name: "keys", title: "Keys", Page: KeysPage },
  { name: "usage", title: "Usage", Page: UsagePage },
  { name: "leases", title: "Leases and locks", Page: LeasesPage },
  { name: "access", title: "Access", Page: AccessPage },
  { name: "audit", title: "Audit", Page: AuditPage },
];

function Login({ user, onDone }: { user?: string; onDone: () => void }): VNode {
  const [error, setError] = useState("");
  const submit = async (event: Event): Promise<void> => {
    event.preventDefault();
    try {
      const request = { name: fieldOf(event, "user"), password: fieldOf(event, "password") };
      sessionStorage.setItem("token", (await call<{ token: string }>("etcdserverpb.Auth/Authenticate", request)).token);
    } catch (failure) {
      const { message } = failure as Error;
      if (message !== "authentication is not enabled") return setError(message);
    }
    if (user && user !== fieldOf(event, "user")) location.reload();
    onDone();
    refresh();
  };
  return (
    <Dialog title="Sign in to Fairlead">
      <form class="login" onSubmit={submit}>
        <p class="muted">{user ? "Your session has expired. Sign in to continue." : "This cluster requires authentication."}</p>
        <label>
          User
          <input name="user" defaultValue={user} autocomplete="username" required />
        </label>
        <label>
          Password
          <input name="password" type="password" autocomplete="current-password" />
        </label>
        {error && (
          <p class="notice fail" role="alert">
            Cannot sign in: {error}.
          </p>
        )}
        <button type="submit" class="primary">
          Sign in
        </button>
      </form>
    </Dialog>
  );
}

function ThemeMenu(): VNode {
  const [theme, setTheme] = useState(localStorage.getItem("theme") ?? "light dark");
  useLayoutEffect(() => {
    document.documentElement.style.colorScheme = theme;
    localStorage.setItem("theme", theme);
  }, [theme]);
  return (
    <select aria-label="Theme" value={theme} onChange={(event) => setTheme(event.currentTarget.value)}>
      <option value="light dark">System theme</option>
      <option value="light">Light</option>
      <option value="dark">Dark</option>
    </select>
  );
}

async function signOut(): Promise<void> {
  await call("fairleadpb.Diagnostics/SignOut").catch(() => undefined);
  sessionStorage.clear();
  location.reload();
}

function handleShortcut(event: KeyboardEvent): void {
  const from = event.target as Element;
  const toSearch = event.key === "/" && !from.matches("input, textarea");
  const toList = event.key === "ArrowDown" && from.matches("body, [type=search]");
  const target = (toSearch || toList) && document.querySelector<HTMLElement>(toSearch ? "[type=search]" : ".list a");
  if (!target) return;
  event.preventDefault();
  target.focus();
}

function App(): VNode {
  const [route, setRoute] = useState(currentRoute);
  const [needsLogin, setNeedsLogin] = useState(false);
  const query = useCall<Session>("fairleadpb.Diagnostics/Session", {}, 3);
  useLayoutEffect(() => {
    const hasUnsavedChanges = (): boolean => document.querySelector("[data-unsaved=true]") !== null;
    addEventListener("hashchange", (event) => {
      if (hasUnsavedChanges()) history.pushState(null, "", event.oldURL);
      else setRoute(currentRoute());
    });
    addEventListener("beforeunload", (event) => hasUnsavedChanges() && event.preventDefault());
    addEventListener("keydown", handleShortcut);
    events.addEventListener("refresh", () => setRoute(currentRoute()));
    events.addEventListener("login", () => setNeedsLogin(true));
  }, []);
  useLayoutEffect(() => {
    if (query.data && !query.data.user) setNeedsLogin(false);
  }, [query.data]);
  const page = PAGES.find(({ name }) => name === route.page);
  const { member, user } = query.data ?? {};
  const disconnected = query.error?.kind === "disconnected";
  document.title = [page?.title ?? "Not found", member, query.data && clusterText(query.data), "Fairlead"].filter(Boolean).join(" · ");
  return (
    <>
      <header class="top">
        <h1>
          <img src="icon.svg" alt="" />
          Fairlead
        </h1>
        <nav>
          {PAGES.map(({ name, title }) => (
            <a key={name} href={link(name)} aria-current={name === route.page}>
              {title}
            </a>
          ))}
        </nav>
        {query.data && (
          <span class="muted identity" title={query.data.client_url}>
            <strong>{clusterText(query.data)}</strong>
            {user ? `${user} on` : "Member"} {member}
          </span>
        )}
        <ThemeMenu />
        {user && sessionStorage.getItem("token") && (
          <button type="button" onClick={signOut}>
            Sign out
          </button>
        )}
      </header>
      {disconnected && (
        <p class="notice fail" role="alert">
          <strong>Disconnected.</strong> This member does not respond, so the page is out of date. Retrying; you can also open another
          member.
        </p>
      )}
      {query.data && !query.data.has_leader && !query.error && (
        <p class="notice warn" role="alert">
          <strong>This member has no leader.</strong> Its data may be out of date, and writes fail.
        </p>
      )}
      <main class={disconnected ? "stale" : ""}>
        {(query.data || query.error?.kind !== "login") && (
          <Loaded query={query}>
            {(session) =>
              session.diagnosis_only && route.page !== "overview" ? (
                <Empty title="This page needs a quorum">
                  Without a quorum, signing in shows only the <a href={link("overview")}>overview</a>. Sign in again when there is a leader.
                </Empty>
              ) : page ? (
                <page.Page params={route.params} session={session} />
              ) : (
                <Empty title="Page not found">Choose a page from the menu.</Empty>
              )
            }
          </Loaded>
        )}
      </main>
      {needsLogin && <Login user={user} onDone={() => setNeedsLogin(false)} />}
    </>
  );
}

render(<App />, document.body);
