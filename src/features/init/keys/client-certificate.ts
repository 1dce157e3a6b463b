// The feature on a client agent. It renews with its node's token, so it can do so after its certificate has expired.
import type { Agent } from "../../../agent/agent.ts";
import type { Part } from "../../../agent/agent-part.ts";
import { serverTags } from "../../../agent/pool/member-tags.ts";
import { OperationalError } from "../../../types/error.ts";
import { utf8 } from "../../../util/bytes.ts";
import { list, number, record, text } from "../../../util/shape-check.ts";
import { askInTurn, configuredServers } from "../../ca/enrolment-call.ts";
import { loadPki } from "../../ca/pki/index.ts";
import { isValid, type SignedCertificate } from "./agent-ca.ts";
import { askToRenew, requestFor } from "../joining/join-and-renew-calls.ts";
import { FILES, type KeptCertificate, parseOwn, readOwn } from "../init-files.ts";
import { renewing } from "./certificate-renewal.ts";
import { lacksOwnAddress } from "../own-address.ts";
import { RotationKeeper } from "./keeper.ts";
import { proofOf } from "./rotation.ts";

const SERVERS_KEPT_MAX = 16;

const form = record<KeptCertificate>({
  chain: text,
  key: text,
  notBeforeMs: number,
  notAfterMs: number,
  servers: list(text),
});

/** @throws OperationalError if the saved certificate is missing or damaged. */
export async function keepCertificate(agent: Agent): Promise<Part> {
  const { config, platform, tokens, log, encryption } = agent;
  let written = await readOwn(platform.blobs, FILES.certificate);
  let kept = parseOwn(FILES.certificate, written, form);
  let isPooled = false;
  let saving = Promise.resolve();
  const servers = (): string[] =>
    [...new Set([...(isPooled ? inPool(agent) : []), ...kept.servers])].slice(0, SERVERS_KEPT_MAX);
  // One write at a time, so that an older certificate never replaces a newer one.
  const save = (): Promise<void> =>
    (saving = saving.then(async () => {
      const file = JSON.stringify(kept);
      try {
        if (file !== written) await platform.blobs.write(FILES.certificate, utf8(file));
        written = file;
      } catch (error) {
        log.error("failed to save the agent's certificate", { error });
      }
    }));
  const configured = configuredServers(config, platform, log);
  // With an expired certificate there is no gossip, so only `retry_join` finds servers that have moved.
  const candidates = async (): Promise<string[]> => [...new Set([...servers(), ...(await configured())])];
  const newRequest = async (): Promise<{ key: string; csr: string }> => {
    const key = await (await loadPki()).generateKey();
    return { key, csr: await requestFor(key, config.advertiseAddress) };
  };
  const keeper = new RotationKeeper(agent, {
    servers: async () => (agent.lan.servers.length < 2 ? candidates() : servers()),
    saved: () => kept.servers,
    authority: () => kept.chain.slice(kept.chain.lastIndexOf("-----BEGIN ")),
    async claim() {
      const { key, csr } = await newRequest();
      const keep = async (signed: SignedCertificate): Promise<void> => {
        const next = { ...signed, key, servers: servers() };
        // The old certificate is about to end, so the rotation may go on only once this one is saved.
        await platform.blobs.write(FILES.certificate, utf8(JSON.stringify(next)));
        part.use((kept = next));
        await save();
      };
      return { claim: { token: tokens.agent, csr, proof: "" }, keep };
    },
  });
  agent.add(keeper);
  const renew = async (): Promise<KeptCertificate> => {
    const { key, csr } = await newRequest();
    const proofs = encryption.keys.map((each) => proofOf(each, csr));
    const renewal = { token: tokens.agent, node: config.nodeName, csr, proofs };
    const ask = async (address: string): Promise<SignedCertificate> => {
      const signed = await askToRenew(platform.peers, address, renewal);
      // It would replace one that still works, and another server may know the time.
      if (!isValid(signed, platform.wall()))
        throw new OperationalError("conflict", "it signed a certificate that is not valid now: compare the clocks");
      if ((signed.generation ?? 0) < keeper.progress.generation)
        throw new OperationalError("conflict", "it has missed a lock-out");
      return signed;
    };
    kept = { ...(await askInTurn(await candidates(), ask)), key, servers: servers() };
    await save();
    return kept;
  };
  // HTTPS clients look for the agent's address in it.
  const part = renewing(agent, kept, renew, lacksOwnAddress(agent, kept.chain));
  return {
    ...part,
    // After a restart with an expired certificate, the saved servers are the only ones that the agent knows.
    serversChanged() {
      isPooled = true;
      const current = servers();
      if (current.some((address) => !kept.servers.includes(address))) kept = { ...kept, servers: current };
      void save();
    },
    stop() {
      part.stop?.();
      return saving;
    },
  };
}

/** Live servers come first. Once the certificate has expired, gossip fails, and every server seems to have failed. */
function inPool({ lan }: Agent): string[] {
  return [...lan.servers, ...lan.serverMembers.flatMap((member) => serverTags(member) ?? [])].map(
    ({ address }) => address,
  );
}
