import assert from "node:assert/strict";
import { generateKeyPairSync, verify } from "node:crypto";
import { test } from "node:test";
import { discover } from "../../../runtimes/cloud/discover.ts";
import { parseCloudEntry } from "../../../src/config/cloud-join.ts";
import { type Machine, mockCloud, type Seen } from "./mock-cloud.ts";

async function find(entry: string, machine: Machine) {
  const query = parseCloudEntry(`provider=${entry}`);
  if (typeof query === "string") assert.fail(query);
  const host = mockCloud(machine);
  const found = (await discover(host, query)).join(" ");
  const last = host.seen.at(-1) as Seen;
  return { found, last, token: last.headers?.authorization?.replace("Bearer ", "") };
}

const { privateKey, publicKey } = generateKeyPairSync("rsa", {
  modulusLength: 1024,
  privateKeyEncoding: { type: "pkcs8", format: "pem" },
  publicKeyEncoding: { type: "spki", format: "pem" },
});

/** The header and claims of a JWT with a valid signature. */
function verified(jwt: string) {
  const [header, claims, signature] = jwt.split(".").map((part) => Buffer.from(part, "base64url"));
  assert.ok(verify("sha256", Buffer.from(jwt.slice(0, jwt.lastIndexOf("."))), publicKey, signature!));
  return { ...JSON.parse(String(header)), ...JSON.parse(String(claims)) };
}

const METADATA = "http://169.254.169.254";
const AWS = 'aws tag_key=role tag_value="a b" access_key_id=id secret_access_key=s';
const AZURE = "azure subscription_id=sub tag_name=role tag_value=server";
const NICS = "https://management.azure.com/subscriptions/sub/providers/Microsoft.Network/networkInterfaces";
const HCLOUD = "https://api.hetzner.cloud/v1/servers";

test("auto-join on AWS finds EC2 instances in the instance's own region", async () => {
  const page = (
    n: number,
    more: string,
  ) => `<?xml version="1.0"?><R xmlns="x"><reservationSet><item><instancesSet><item>
    <networkInterfaceSet><item><privateIpAddress>secondary</privateIpAddress>
    <ipv6AddressesSet><item><ipv6Address>fd00::${n}</ipv6Address></item></ipv6AddressesSet></item></networkInterfaceSet>
    <privateIpAddress>10.0.0.${n}</privateIpAddress><ipAddress>192.0.2.${n}</ipAddress>
    </item><item/></instancesSet></item></reservationSet>${more}</R>`;
  const routes = {
    [`${METADATA}/latest/meta-data/placement/region`]: "cn-north-1",
    "https://ec2.cn-north-1.amazonaws.com.cn/": ({ fields }: Seen) =>
      fields.NextToken === "a&b" ? page(2, "") : page(1, "<nextToken>a&amp;b</nextToken>"),
  };
  const { found, last } = await find(AWS, { routes });
  assert.equal(found, "10.0.0.1 10.0.0.2");
  assert.match(last.body!, /1.Name=tag%3Arole&Filter.1.Value.1=a\+b&.*=running/);
  assert.equal((await find(`${AWS} addr_type=public_v4`, { routes })).found, "192.0.2.1 192.0.2.2");
  assert.equal((await find(`${AWS} addr_type=public_v6`, { routes })).found, "fd00::1 fd00::2");
});

test("auto-join on AWS finds the ECS tasks of all clusters, 100 at a time", async () => {
  const ecs = ({ headers, body }: Seen) => {
    const { nextToken, cluster, tasks, family } = JSON.parse(body!);
    const action = headers?.["x-amz-target"]?.split(".")[1];
    if (action === "ListClusters") return nextToken ? { clusterArns: ["2"] } : { clusterArns: ["1"], nextToken: "n" };
    if (action === "ListTasks" && family === "f")
      return nextToken ? { taskArns: [100] } : { taskArns: [...Array(100).keys()], nextToken: "n" };
    assert.ok(tasks.length <= 100);
    const task = (n: number) => ({
      desiredStatus: n === 0 ? "STOPPED" : "RUNNING",
      tags: [{ key: "role", value: n % 50 === 0 ? "a b" : "other" }],
      attachments: [{ details: [{ name: "privateIPv4Address", value: `10.0.${cluster}.${n}` }] }],
    });
    return { tasks: tasks.map(task) };
  };
  const { found } = await find(`${AWS} service=ecs ecs_family=f`, {
    env: { ECS_CONTAINER_METADATA_URI_V4: "http://ecs" },
    routes: { "http://ecs/task": { TaskARN: "arn:aws:ecs:r:1:task/a" }, "https://ecs.r.amazonaws.com/": ecs },
  });
  assert.equal(found, "10.0.1.50 10.0.1.100 10.0.2.50 10.0.2.100");
});

test("auto-join on GCE supports tags, labels, zones and each kind of credentials", async () => {
  const vm = (networkIP: string, more = {}) => ({
    status: "RUNNING",
    tags: { items: ["t"] },
    networkInterfaces: [{ networkIP }],
    ...more,
  });
  const routes = {
    [`${METADATA}/computeMetadata/v1/project/project-id`]: "p",
    [`${METADATA}/computeMetadata/v1/instance/service-accounts/default/token`]: { access_token: "instance" },
    "https://oauth2.googleapis.com/token": ({ fields }: Seen) => ({
      access_token: fields.refresh_token ?? verified(fields.assertion!).iss,
    }),
    "https://sts.googleapis.com/v1/token": ({ fields }: Seen) => ({ access_token: fields.subject_token }),
    "https://iam/": ({ headers }: Seen) => ({ accessToken: `for ${headers?.authorization?.slice(7)}` }),
    "https://compute.googleapis.com/compute/v1/projects/p/aggregated/instances": ({ fields }: Seen) =>
      fields.pageToken
        ? {
            items: { "zones/us-b": { instances: [vm("b"), vm("c", { tags: {}, labels: { k: "v" } })] }, "zones/x": {} },
          }
        : {
            items: { "zones/plus-a": { instances: [vm("a"), vm("off", { status: "TERMINATED" })] } },
            nextPageToken: "n",
          },
  };
  assert.equal((await find("gce tag_value=t", { routes })).found, "a b");
  assert.equal((await find("gce tag_value=t zone_pattern=us-.*", { routes })).found, "b");
  assert.equal((await find("gce label_key=k label_value=v", { routes })).found, "c");
  const files = {
    "/key": { type: "service_account", client_email: "robot", private_key: privateKey },
    "/me/.config/gcloud/application_default_credentials.json": { type: "authorized_user", refresh_token: "user" },
    "/pool": {
      type: "external_account",
      credential_source: { file: "/jwt" },
      service_account_impersonation_url: "https://iam/",
    },
    "/jwt": "workload",
  };
  const env = { GOOGLE_APPLICATION_CREDENTIALS: "/pool" };
  assert.equal((await find("gce tag_value=t credentials_file=/key", { routes, files, env })).token, "robot");
  assert.equal((await find("gce tag_value=t", { routes, files, env })).token, "for workload");
  assert.equal((await find("gce tag_value=t", { routes, files })).token, "user");
  assert.equal((await find("gce tag_value=t", { routes })).token, "instance");
});

test("auto-join on Azure supports tags, scale sets and each kind of credentials", async () => {
  const nic = (privateIPAddress: string, role?: string) => ({
    tags: role && { role },
    properties: { ipConfigurations: [{ properties: { privateIPAddress } }] },
  });
  const routes = {
    [NICS]: ({ fields }: Seen) =>
      fields.skip
        ? { value: [nic("b", "server")] }
        : { value: [nic("a", "server"), nic("x", "web"), nic("y")], nextLink: `${NICS}?skip=1` },
    "https://management.azure.com/subscriptions/sub/resourceGroups/g/providers/Microsoft.Compute/virtualMachineScaleSets/s/networkInterfaces":
      { value: [nic("c")] },
    "https://login.microsoftonline.com/t/oauth2/v2.0/token": ({ fields }: Seen) => ({
      access_token: fields.client_secret ?? fields.client_assertion,
    }),
    [`${METADATA}/metadata/identity/oauth2/token`]: ({ fields }: Seen) => ({ access_token: `vm ${fields.client_id}` }),
    "http://app/": ({ headers }: Seen) => ({ access_token: headers?.["x-identity-header"] }),
  };
  assert.equal((await find(AZURE, { routes })).found, "a b");
  assert.equal((await find("azure subscription_id=sub resource_group=g vm_scale_set=s", { routes })).found, "c");
  const files = {
    "/jwt": "workload",
    "/pem": `-----BEGIN CERTIFICATE-----\nYWJj\n-----END CERTIFICATE-----\n${privateKey}`,
  };
  const token = async (env: Machine["env"], more = "") =>
    (await find(`${AZURE} tenant_id=t client_id=c ${more}`, { routes, files, env })).token!;
  assert.equal(await token({ ARM_CLIENT_SECRET: "x" }, "secret_access_key='a+b='"), "a+b=");
  assert.equal(await token({ AZURE_CLIENT_SECRET: "x" }), "x");
  assert.equal(await token({ AZURE_FEDERATED_TOKEN_FILE: "/jwt" }), "workload");
  assert.equal(verified(await token({ AZURE_CLIENT_CERTIFICATE_PATH: "/pem" })).x5t, "qZk-NkcGgWq6PiVxeFDCbJzQ2J0");
  assert.equal(await token({ IDENTITY_ENDPOINT: "http://app/", IDENTITY_HEADER: "app" }), "app");
  assert.equal(await token({}), "vm c");
  const onlyOwn = ({ fields }: Seen) =>
    fields.client_id ? new Response("Identity not found", { status: 400 }) : { access_token: "own" };
  const machine = { routes: { ...routes, [`${METADATA}/metadata/identity/oauth2/token`]: onlyOwn } };
  assert.equal((await find(`${AZURE} client_id=unknown`, machine)).token, "own");
  const programs = { az: () => ({ accessToken: "cli" }) };
  assert.equal((await find(AZURE, { routes: { [NICS]: {} }, programs })).token, "cli");
  await assert.rejects(find(AZURE, { routes: { [NICS]: { nextLink: "https://other/" } }, programs }), /another host/);
});

test("auto-join on Kubernetes finds ready pods and their ports from inside the cluster", async () => {
  const pod = (podIP: string, port?: string, status = {}) => ({
    metadata: { annotations: { "consul.hashicorp.com/auto-join-port": port } },
    spec: { containers: [{}, { ports: [{ name: "serf", containerPort: 1, hostPort: 2 }] }] },
    status: { phase: "Running", podIP, hostIP: "host", ...status },
  });
  const skipped = [
    pod("x", "typo"),
    pod("y", "", { phase: "Pending" }),
    pod("z", "", { conditions: [{ type: "Ready", status: "False" }] }),
  ];
  const account = "/var/run/secrets/kubernetes.io/serviceaccount";
  const machine = {
    env: { KUBERNETES_SERVICE_HOST: "fd00::1", KUBERNETES_SERVICE_PORT: "443" },
    files: { [`${account}/token`]: "pod", [`${account}/ca.crt`]: "ca" },
    routes: {
      "https://[fd00::1]/api/v1/namespaces/n/pods": ({ fields }: Seen) =>
        fields.continue
          ? { items: [pod("b", "serf"), pod("fd00::2", "3")] }
          : { items: [pod("a"), ...skipped], metadata: { continue: "n" } },
    },
  };
  const { found, last, token } = await find('k8s namespace=n label_selector="a=b,c"', machine);
  assert.deepEqual(
    [found, token, last.tls?.ca, last.fields.labelSelector],
    ["a b:1 [fd00::2]:3", "pod", "ca", "a=b,c"],
  );
  assert.equal((await find("k8s namespace=n host_network=true", machine)).found, "host host:2 host:3");
  assert.equal((await find("k8s namespace=n kubeconfig=/missing", machine)).token, "pod");
});

test("auto-join on Kubernetes merges kubeconfig files, and resolves each file's relative paths", async () => {
  const { token } = await find("k8s", {
    env: { KUBECONFIG: "/missing:/a/config:/b/config" },
    files: {
      "/a/config": "current-context: x\nclusters: [{name: c, cluster: {server: 'https://api/prefix/'}}]",
      "/b/config": `current-context: y
contexts: [{name: x, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: 'https://other'}}]
users: [{name: u, user: {exec: {command: ./login, args: [arg], env: [{name: E, value: env}], provideClusterInfo: true}}}]`,
    },
    programs: {
      "/b/login": (args, env) => ({
        status: { token: `${args[0]} ${env.E} ${JSON.parse(env.KUBERNETES_EXEC_INFO!).spec.cluster.server}` },
      }),
    },
    routes: { "https://api/prefix/api/v1/namespaces/default/pods": {} },
  });
  assert.equal(token, "arg env https://api/prefix/");
});

test("auto-join on DigitalOcean finds private addresses in a region with doctl's token", async () => {
  const droplet = (ip: string, slug: string) => ({
    region: { slug },
    networks: { v4: ["public", "private"].map((type) => ({ type, ip_address: `${type}-${ip}` })) },
  });
  const { found, token, last } = await find("digitalocean tag_name=t region=r", {
    files: { "/me/.config/doctl/config.yaml": "access-token: x\ncontext: team\nauth-contexts:\n  team: doctl" },
    routes: {
      "https://api.digitalocean.com/v2/droplets": ({ fields: { page } }) => ({
        droplets: [droplet(page!, "r"), droplet("x", "s")],
        links: page === "1" ? { pages: { next: "url" } } : {},
      }),
    },
  });
  assert.deepEqual([found, token, last.fields.tag_name], ["private-1 private-2", "doctl", "t"]);
});

test("auto-join on Hetzner finds each address type with the token of the active context", async () => {
  const server = (n: string) => ({
    location: { name: `fsn${n}` },
    private_net: [{ ip: `10.0.0.${n}` }],
    public_net: { ipv4: n === "1" ? null : { ip: "192.0.2.2" }, ipv6: { ip: `fd00:${n}::/64` } },
  });
  const machine: Machine = {
    files: {
      "/me/.config/hcloud/cli.toml": `active_context = "b"\n[[contexts]]\nname = "a"\ntoken = "x"\n[[contexts]]\n  name = 'b'\n  token = 'cli'`,
    },
    routes: {
      [HCLOUD]: ({ fields: { page = "1" } }) => ({
        servers: [server(page)],
        meta: { pagination: { next_page: page === "1" ? 2 : null } },
      }),
    },
  };
  const { found, token, last } = await find('hcloud label_selector="a=b"', machine);
  assert.deepEqual([found, token, last.fields.label_selector], ["10.0.0.1 10.0.0.2", "cli", "a=b"]);
  assert.equal((await find("hcloud address_type=public_v4", machine)).found, "192.0.2.2");
  assert.equal((await find("hcloud address_type=public_v6 location=fsn2", machine)).found, "fd00:2::1");
});

const denied = (body: string) => () => new Response(body, { status: 403 });
const FAILURES: [string, Machine, RegExp][] = [
  [
    `${AWS} region=r session_token=SECRET endpoint=http://ec2`,
    { routes: { "http://ec2/": denied("<E><Code>Auth</Code><Message>bad SECRET</Message></E>") } },
    /403: Auth: bad hidden$/,
  ],
  [
    `${AZURE} tenant_id=t client_id=c secret_access_key=SECRET`,
    {
      routes: {
        "https://login.microsoftonline.com/t/oauth2/v2.0/token": denied('{"error_description":"SECRET expired"}'),
      },
    },
    /hidden expired/,
  ],
  ["hcloud api_token=SECRET", { routes: { [HCLOUD]: denied('{"error":{"message":"not SECRET"}}') } }, /not hidden/],
  ["hcloud api_token=t", { routes: { [HCLOUD]: { meta: { pagination: { next_page: 2 } } } } }, /without end/],
  ["hcloud api_token=t", { routes: { [HCLOUD]: { servers: [null] } } }, /unexpected structure/],
  ["gce tag_value=t credentials_file=/f", { files: { "/f": "SECRET" } }, /not a JSON object/],
  ["k8s kubeconfig=/f", { files: { "/f": "a: SECRET: b" } }, /not valid YAML \(line 1\)/],
  [AWS, {}, /set region/],
  [
    AWS,
    { routes: { [`${METADATA}/latest/meta-data/placement/region`]: () => new Response("", { status: 401 }) } },
    /hop limit to 2/,
  ],
  [AZURE, {}, /no Azure credentials/],
  ["gce tag_value=t", {}, /set project_name/],
  ["k8s", {}, /set kubeconfig/],
  ["digitalocean tag_name=t", {}, /set api_token/],
];
for (const [entry, machine, message] of FAILURES)
  test(`a failed auto-join lookup says ${message.source}`, async () => {
    await assert.rejects(
      find(entry, machine),
      (error: Error) => message.test(error.message) && !error.message.includes("SECRET"),
    );
  });
