// The access page: users, roles and their permissions. Users without the root role see only their own.
import type { ComponentChildren, VNode } from "preact";
import { call, type Session, useQuery } from "./api";
import { fromBase64, NO_BYTES, toText } from "./bytes";
import { badge, Card, code, Empty, Loaded, type PageProps, Pager, Search, Table } from "./components";
import { count, rangeText } from "./format";
import { link } from "./route";

const PAGE_SIZE = 20;
const PERMISSIONS_SHOWN_MAX = 100;
const VERBS = { READ: "read", WRITE: "write", READWRITE: "read, write" };

interface Permission {
  permType?: keyof typeof VERBS;
  key?: string;
  range_end?: string;
}
interface AuthResponse {
  users?: string[];
  roles?: string[];
  perm?: Permission[];
}
interface Access {
  users: { name: string; roles: string[] }[];
  roles: string[];
  permissions: Map<string, Permission[]>;
  more: boolean;
}

const auth = (method: string, request?: object): Promise<AuthResponse> => call(`etcdserverpb.Auth/${method}`, request);

async function permissionsOf(role: string): Promise<[string, Permission[]]> {
  return [role, role === "root" ? [{ permType: "READWRITE", range_end: btoa("\0") }] : ((await auth("RoleGet", { role })).perm ?? [])];
}

async function loadAccess({ admin, user = "" }: Session, search: string, from: number): Promise<Access> {
  const remaining = (names: string[] = []): string[] =>
    names.filter((name) => name.toLowerCase().includes(search.toLowerCase())).slice(from);
  const userNames = remaining(admin ? (await auth("UserList")).users : [user]);
  const roleNames = remaining((await (admin ? auth("RoleList") : auth("UserGet", { name: user }))).roles);
  const users = await Promise.all(
    userNames.slice(0, PAGE_SIZE).map(async (name) => ({ name, roles: (await auth("UserGet", { name })).roles ?? [] })),
  );
  const roles = roleNames.slice(0, PAGE_SIZE);
  const needed = new Set([...roles, ...users.flatMap((one) => one.roles.slice(0, PAGE_SIZE))]);
  const permissions = new Map(await Promise.all([...needed].map(permissionsOf)));
  return { users, roles, permissions, more: Math.max(userNames.length, roleNames.length) > PAGE_SIZE };
}

function permissionList(access: Access, roles: string[]): ComponentChildren {
  if (roles.length > PAGE_SIZE) return "see each role";
  const all = roles.flatMap((role) => access.permissions.get(role) ?? []);
  const rows = all.slice(0, PERMISSIONS_SHOWN_MAX).map(({ permType = "READ", key, range_end }, i) => (
    <div key={i} class="permission">
      {badge(VERBS[permType], permType === "READ" ? "" : "accent")}
      {code(rangeText(fromBase64(key), fromBase64(range_end)))}
    </div>
  ));
  return all.length ? [rows, all.length > rows.length && `and ${count(all.length - rows.length)} more`] : "none";
}

export function AccessPage({ params: { search = NO_BYTES, from }, session }: PageProps): VNode {
  const offset = Math.max(0, Number(from) || 0);
  const query = useQuery(() => loadAccess(session, toText(search) ?? "", offset), [session.user, session.admin, search, offset], 30);
  return (
    <>
      {!session.user && (
        <p class="notice warn">
          Authentication is disabled, so every client may read and write all keys. To change that, add the user root and run{" "}
          {code("fairleadctl auth enable")}.
        </p>
      )}
      {!session.admin && <p class="notice accent">You see only your own user and roles. The others need the root role.</p>}
      <Search label="Filter users and roles" value={search} href={(text) => link("access", { search: text })} />
      <Loaded query={query}>
        {(access) => (
          <>
            <Card title="Users">
              <Table
                columns={["User", "Roles", "Permissions"]}
                empty={<Empty title="No users">Add one with {code("fairleadctl user add NAME")}.</Empty>}
                rows={access.users.map(({ name, roles }) => [code(name), code(roles.join(", ")), permissionList(access, roles)])}
              />
            </Card>
            <Card title="Roles">
              <Table
                columns={["Role", "Permissions"]}
                empty={<Empty title="No roles">Add one with {code("fairleadctl role add NAME")}.</Empty>}
                rows={access.roles.map((name) => [code(name), permissionList(access, [name])])}
              />
            </Card>
            <Pager from={from} next={access.more ? `${offset + PAGE_SIZE}` : ""} href={(to) => link("access", { search, from: to })} />
          </>
        )}
      </Loaded>
    </>
  );
}
