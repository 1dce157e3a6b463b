// `provider=aws`: running EC2 instances or ECS tasks that have a tag.
// https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_DescribeInstances.html
// https://docs.aws.amazon.com/AmazonECS/latest/APIReference/API_DescribeTasks.html
import type { CloudQuery } from "../../src/config/cloud-join.ts";
import { type AwsService, callAws, instanceMetadata } from "./aws-api.ts";
import { awsCredentials, configuredRegion } from "./aws-credentials.ts";
import { type CloudHost, fail, parseJson } from "./cloud-host.ts";
import { allPages, fetchJson, FORM } from "./requests.ts";
import { elementsAt, parseXml, textAt } from "./xml.ts";

interface EcsReply {
  clusterArns?: string[];
  taskArns?: string[];
  nextToken?: string;
  tasks?: {
    desiredStatus?: string;
    tags?: { key: string; value?: string }[];
    attachments?: { details?: { name: string; value: string }[] }[];
  }[];
}

const ADDRESS_PATHS: Record<string, string> = {
  private_v4: "privateIpAddress",
  public_v4: "ipAddress",
  public_v6: "networkInterfaceSet/item/ipv6AddressesSet/item/ipv6Address",
};
/** The limit of DescribeTasks. */
const TASKS_PER_CALL = 100;

/** Lists the addresses of the matching instances or tasks. */
export async function awsAddresses(host: CloudHost, query: CloudQuery): Promise<string[]> {
  const region =
    query.region ||
    (await configuredRegion(host)) ||
    (await ownRegion(host).catch(({ message }: Error) => fail(`no AWS region: set region or AWS_REGION (${message})`)));
  const { access_key_id: accessKeyId, secret_access_key: secretAccessKey, session_token: sessionToken } = query;
  const keys =
    accessKeyId && secretAccessKey
      ? { accessKeyId, secretAccessKey, sessionToken }
      : await awsCredentials(host, region)();
  const to = { service: query.service || "ec2", region, keys, endpoint: query.endpoint };
  return to.service === "ecs" ? taskAddresses(host, to, query) : instanceAddresses(host, to, query);
}

async function ownRegion(host: CloudHost): Promise<string> {
  const container = host.env["ECS_CONTAINER_METADATA_URI_V4"];
  if (!container) return (await instanceMetadata(host))("meta-data/placement/region");
  const { TaskARN } = await fetchJson<{ TaskARN?: string }>(host, { url: `${container}/task`, isMetadata: true });
  return TaskARN?.split(":")[3] ?? fail("the task's metadata has no ARN");
}

function instanceAddresses(host: CloudHost, to: AwsService, query: CloudQuery): Promise<string[]> {
  const path = `reservationSet/item/instancesSet/item/${ADDRESS_PATHS[query.addr_type || "private_v4"]}`;
  return allPages(async (NextToken) => {
    const form = new URLSearchParams({
      Action: "DescribeInstances",
      Version: "2016-11-15",
      "Filter.1.Name": `tag:${query.tag_key}`,
      "Filter.1.Value.1": query.tag_value ?? "",
      "Filter.2.Name": "instance-state-name",
      "Filter.2.Value.1": "running",
      MaxResults: "1000",
      ...(NextToken && { NextToken }),
    });
    const page = parseXml(await callAws(host, to, { "content-type": FORM }, form.toString()), "the reply from EC2");
    return { items: elementsAt(page, path).map(({ text }) => text), next: textAt(page, "nextToken") };
  });
}

async function taskAddresses(host: CloudHost, to: AwsService, query: CloudQuery): Promise<string[]> {
  const call = async (action: string, input: object): Promise<EcsReply> => {
    const headers = {
      "content-type": "application/x-amz-json-1.1",
      "x-amz-target": `AmazonEC2ContainerServiceV20141113.${action}`,
    };
    return parseJson(await callAws(host, to, headers, JSON.stringify(input)), "the reply from ECS");
  };
  const list = (action: string, input: object): Promise<string[]> =>
    allPages(async (nextToken) => {
      const page = await call(action, { ...input, nextToken });
      return { items: page.clusterArns ?? page.taskArns ?? [], next: page.nextToken };
    });
  const tasks: NonNullable<EcsReply["tasks"]> = [];
  for (const cluster of query.ecs_cluster ? [query.ecs_cluster] : await list("ListClusters", {})) {
    const arns = await list("ListTasks", { cluster, desiredStatus: "RUNNING", family: query.ecs_family || undefined });
    while (arns.length > 0) {
      const reply = await call("DescribeTasks", { cluster, include: ["TAGS"], tasks: arns.splice(0, TASKS_PER_CALL) });
      tasks.push(...(reply.tasks ?? []));
    }
  }
  return tasks
    .filter(({ desiredStatus }) => desiredStatus === "RUNNING")
    .filter(({ tags }) => tags?.some(({ key, value = "" }) => key === query.tag_key && value === query.tag_value))
    .flatMap(({ attachments }) => attachments ?? [])
    .flatMap(({ details }) => details?.find(({ name }) => name === "privateIPv4Address")?.value ?? []);
}
