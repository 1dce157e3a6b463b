# The agent reads every .hcl and .json file in this folder.
# For a secure datacenter, run "proconsul init" or "proconsul init -join", and leave this file as it is.
# Check the files with: proconsul validate /etc/proconsul.d
# Then start the agent with: systemctl enable --now proconsul

# The unit also passes this as a flag. To move the data, change both.
data_dir = "/var/lib/proconsul"

# The address for other agents. Required if the machine has several private addresses.
# bind_addr = "10.0.0.1"

# On servers only:
# server           = true
# bootstrap_expect = 3

# retry_join = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
