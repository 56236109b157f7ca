package config

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// Groups of parameters. Agents and commands say which groups they take, and which single parameters besides: see
// Offered.
const (
	// Login says where the cloud is, and who asks it.
	Login = "login"
	// Planning says how instances are evacuated, as far as a forecast can tell what comes of it.
	Planning = "planning"
	// Evacuation is for the supervisors, and for the command host, which evacuates if no supervisor runs.
	Evacuation = "evacuation"
	// Supervision is for supervisors alone.
	Supervision = "supervision"
	// Hook is for the fence hook alone.
	Hook = "hook"
)

// The groups and single parameters that each agent takes.
var (
	OCFAgent = []string{Login, "password", "domain", "records", Planning, Evacuation, Supervision,
		"state_dir", "log_file"}
	FenceAgent = []string{Hook, Login, "password", "domain", "records", "verbose"}
	GateAgent  = []string{"host", "state_dir"}
)

// Parameter is the one definition of a parameter.
type Parameter struct {
	// Name is its name in the agents. As a flag it has dashes.
	Name string
	// Equal, Old and Silent are other names of the parameter, empty for none. The agents list
	// Equal before Name. Fence agents list Old after Name, as deprecated. No agent lists Silent.
	Equal, Old, Silent string
	// Group is the group with which the parameter is offered. If Group is
	// empty, only agents and commands that name the parameter offer it.
	Group string
	// Letter is its short option on the command line of a fence agent, empty for none.
	Letter string
	// Env are the environment variables that give it. The first that is set counts.
	Env []string
	// Clouds are the keys of an entry of clouds.yaml that give it. The first that is there counts.
	Clouds []string

	// Kind is how its text is read. Values are the words that OneOf and SomeOf take.
	Kind   Kind
	Values []string
	// Max is the upper limit of a Number, and MaxDuration that of Seconds. A higher value is lowered to the limit
	// with a warning: operators write 999999999 for "unlimited", and earlier versions accepted that.
	Max         int
	MaxDuration time.Duration
	// StrictMax makes a Number above Max an error instead.
	StrictMax bool
	// Default is the text that counts if none is given. If Default is empty, Otherwise tells people what happens then.
	Default, Otherwise string
	// Required and Unique are attributes of the agents' metadata.
	Required, Unique bool
	// Reloadable parameters reach a supervisor while it runs, by the OCF agent's action reload-agent.
	Reloadable bool

	// Value is the word that stands for the value in a help text.
	Value string
	// Short is the line of a help text, without a full stop. It is empty
	// if nothing offers the parameter. Long is a whole sentence or more.
	Short, Long string

	// into points to the field of the Config that the parameter fills; fill has the possible
	// types. If into is nil, the agents and commands that offer the parameter read it themselves.
	into any
}

// Upper limits of parameters. They are far above any useful value. They keep allocations small, and sums and
// products from overflowing.
const (
	// maxPerHost is more instances than a host runs. Each evacuation allocates a buffer of max_in_flight replies.
	maxPerHost = 4096
	// maxCount limits other counts, of instances, hosts or fencings.
	maxCount = 1_000_000
	// MaxTimeout limits the time for one request, command or fencing action.
	MaxTimeout = 24 * time.Hour
	// maxDelay limits delays and periods, for which a year is as good as "never".
	maxDelay = 365 * 24 * time.Hour
)

// parameters is the table for all code that only reads about parameters, and fills no Config.
var parameters = table(new(Config))

// table defines all parameters. They fill c. Its order is that of the metadata, of the help texts and of the
// documentation.
func table(c *Config) []Parameter {
	return []Parameter{
		{
			Name: "action", Group: Hook, Letter: "o", Default: "off", Value: "action",
			Short: "off, on, status, monitor, list, list-status, metadata or validate-all",
			Long:  "The fencing action: off, on, status, monitor, list, list-status, metadata or validate-all.",
		},
		{
			Name: "plug", Old: "port", Group: Hook, Letter: "n", Value: "host", Required: true,
			Short: "Nova's name of the host",
			Long:  "Nova's name of the compute host.",
		},
		{
			Name: "auth_url", Group: Login, Letter: "k", Value: "url", into: &c.Nova.AuthURL,
			Env: []string{"OS_AUTH_URL"}, Clouds: []string{"auth_url"},
			Short: "Keystone's address",
			Long: "The address of Keystone, such as https://keystone:5000/v3, with or without /v3. Needed unless " +
				"cloud names an entry of clouds.yaml.",
		},
		{
			Name: "username", Old: "login", Group: Login, Letter: "l", Value: "name", into: &c.Nova.Username,
			Env: []string{"OS_USERNAME"}, Clouds: []string{"username", "user_name"},
			Short: "the user",
			Long:  "The user's name. The user needs the admin role: Nova lets no one else evacuate.",
		},
		{
			Name: "user_id", into: &c.Nova.UserID,
			Env: []string{"OS_USER_ID"}, Clouds: []string{"user_id"},
			Long: "The user's id, in the place of username.",
		},
		{
			Name: "password", Old: "passwd", Letter: "p", Kind: Password, Value: "password", into: &c.Nova.Password,
			Env: []string{"OS_PASSWORD"}, Clouds: []string{"password"},
			Short: "the password",
			Long:  "The user's password. password_file keeps it out of the cluster's configuration.",
		},
		{
			Name: "password_file", Group: Login, Kind: File, Value: "file", into: &c.PasswordFile,
			Short: "a file with the password",
			Long: "A file, on every controller, whose first line is the password. It is read again when Keystone " +
				"refuses the password.",
		},
		{
			Name: "project_name", Equal: "tenant_name", Group: Login, Letter: "t", Value: "name",
			into: &c.Nova.ProjectName,
			Env:  []string{"OS_PROJECT_NAME", "OS_TENANT_NAME"}, Clouds: []string{"project_name", "tenant_name"},
			Short: "the project",
			Long:  "The project's name.",
		},
		{
			Name: "project_id", Silent: "tenant_id", into: &c.Nova.ProjectID,
			Env: []string{"OS_PROJECT_ID", "OS_TENANT_ID"}, Clouds: []string{"project_id", "tenant_id"},
			Long: "The project's id, in the place of project_name.",
		},
		{
			Name: "user_domain", Silent: "user_domain_name", Group: Login, Letter: "u", Default: nova.DefaultDomain,
			Value: "domain", into: &c.Nova.UserDomain,
			Env: []string{"OS_USER_DOMAIN_NAME"}, Clouds: []string{"user_domain_name"},
			Short: "the user's domain",
			Long:  "The Keystone domain of the user.",
		},
		{
			Name: "user_domain_id", into: &c.Nova.UserDomainID,
			Env: []string{"OS_USER_DOMAIN_ID"}, Clouds: []string{"user_domain_id"},
			Long: "The id of the user's domain, in the place of user_domain.",
		},
		{
			Name: "project_domain", Silent: "project_domain_name", Group: Login, Letter: "P",
			Default: nova.DefaultDomain, Value: "domain", into: &c.Nova.ProjectDomain,
			Env: []string{"OS_PROJECT_DOMAIN_NAME"}, Clouds: []string{"project_domain_name"},
			Short: "the project's domain",
			Long:  "The Keystone domain of the project.",
		},
		{
			Name: "project_domain_id", into: &c.Nova.ProjectDomainID,
			Env: []string{"OS_PROJECT_DOMAIN_ID"}, Clouds: []string{"project_domain_id"},
			Long: "The id of the project's domain, in the place of project_domain.",
		},
		{
			Name: "application_credential_id", into: &c.Nova.ApplicationCredentialID,
			Env: []string{"OS_APPLICATION_CREDENTIAL_ID"}, Clouds: []string{"application_credential_id"},
			Long: "The id of an application credential, in the place of user and project.",
		},
		{
			Name: "application_credential_name", into: &c.Nova.ApplicationCredentialName,
			Env: []string{"OS_APPLICATION_CREDENTIAL_NAME"}, Clouds: []string{"application_credential_name"},
			Long: "The name of an application credential of the user, who is given beside it.",
		},
		{
			Name: "application_credential_secret", Kind: Password, into: &c.Nova.ApplicationCredentialSecret,
			Env: []string{"OS_APPLICATION_CREDENTIAL_SECRET"}, Clouds: []string{"application_credential_secret"},
			Long: "The secret of the application credential.",
		},
		{
			Name: "auth_type", Kind: OneOf, Otherwise: "whichever is given", into: &c.AuthType,
			Values: []string{authPassword, "v3password", "v2password", authApplicationCredential},
			Env:    []string{"OS_AUTH_TYPE"}, Clouds: []string{"auth_type"},
			Long: "Which credentials count where several are given: password (or v3password), or " +
				"v3applicationcredential. Others, a token for example, would run out.",
		},
		{
			Name: "region_name", Group: Login, Otherwise: "the only one", Value: "name", into: &c.Nova.Region,
			Env: []string{"OS_REGION_NAME"}, Clouds: []string{"compute_region_name", "region_name"},
			Short: "the region",
			Long:  "The region, where the cloud has several.",
		},
		{
			Name: "endpoint_type", Group: Login, Letter: "e", Kind: OneOf, Default: "internalURL", Value: "type",
			into:   &c.Nova.EndpointType,
			Values: []string{"internalURL", "publicURL", "adminURL", "internal", "public", "admin"},
			Env:    []string{"OS_INTERFACE", "OS_ENDPOINT_TYPE"},
			Clouds: []string{"compute_interface", "endpoint_type", "interface"},
			Short:  "the kind of endpoint",
			Long:   "Which of Nova's addresses to use: internalURL, publicURL or adminURL, with or without URL.",
		},
		{
			Name: "compute_endpoint_override", into: &c.Nova.ComputeEndpoint,
			Env: []string{"OS_COMPUTE_ENDPOINT_OVERRIDE"}, Clouds: []string{"compute_endpoint_override"},
			Long: "The address of Nova, in the place of the catalogue's.",
		},
		{
			Name: "insecure", Group: Login, Kind: YesNo, into: &c.Nova.Insecure,
			Env: []string{"OS_INSECURE"}, Clouds: []string{"insecure"},
			Short: "do not verify certificates",
			Long:  "Whether to accept any TLS certificate.",
		},
		{
			Name: "cacert", Group: Login, Kind: File, Otherwise: "the system's", Value: "file", into: &c.Nova.CACert,
			Env: []string{"OS_CACERT"}, Clouds: []string{"cacert"},
			Short: "certificates of the authority",
			Long:  "A file with the certificates of the cloud's certificate authority.",
		},
		{
			Name: "cert", Kind: File, into: &c.Nova.ClientCert,
			Env: []string{"OS_CERT"}, Clouds: []string{"cert"},
			Long: "A file with the TLS certificate to show to the cloud.",
		},
		{
			Name: "key", Kind: File, into: &c.Nova.ClientKey,
			Env: []string{"OS_KEY"}, Clouds: []string{"key"},
			Long: "A file with the key of cert.",
		},
		{
			Name: "cloud", Group: Login, Value: "name", into: &c.Cloud,
			Env:   []string{"OS_CLOUD"},
			Short: "an entry of clouds.yaml",
			Long:  "The entry of clouds.yaml (in /etc/openstack on every controller) that holds the credentials.",
		},
		{
			Name: "domain", Silent: "compute_domain", Letter: "d", Value: "domain", into: &c.Supervisor.Domain,
			Short: "DNS domain of the compute hosts",
			Long:  "The DNS domain of the compute hosts' names in Nova, where the cluster uses short ones.",
		},
		{
			Name: "api_timeout", Group: Login, Kind: Seconds, MaxDuration: MaxTimeout,
			Default: strconv.Itoa(int(nova.DefaultTimeout / time.Second)), Value: "seconds", into: &c.Nova.Timeout,
			Short: "seconds for one request to Nova",
			Long: "How many seconds one request to Nova may take, and how long one without an answer may still take " +
				"effect: the longest time limit of the cloud's proxies and workers.",
		},
		{Name: "max_microversion", into: &c.Nova.MaxMicroversion}, // read, and offered nowhere
		{
			Name: "records", Otherwise: "the CIB", Value: "file", into: &c.Records,
			Short: "a records file",
			Long: "Keep the records in this file instead of the cluster's CIB: for machines without a cluster, and " +
				"for trying out.",
		},
		{
			Name: "verbose", Group: Evacuation, Letter: "v", Kind: YesNo, Reloadable: true, into: &c.Verbose,
			Short: "log more",
			Long:  "Whether to log debug lines, for developers.",
		},
		{
			Name: "max_in_flight", Group: Planning, Kind: Number, Max: maxPerHost, Default: "16", Value: "number",
			into:  &c.Supervisor.Policy.MaxInFlight,
			Short: "instances under way at once, of one host",
			Long:  "How many instances of one host are evacuated at once.",
		},
		{
			Name: "max_in_flight_total", Group: Planning, Kind: Number, Max: maxCount, Default: "256", Value: "number",
			into:  &c.Supervisor.Policy.Total,
			Short: "instances under way at once, of all dead hosts together",
			Long:  "How many instances of all dead hosts together are evacuated at once.",
		},
		{
			Name: "max_per_destination", Group: Planning, Kind: Number, Max: maxPerHost, Default: "10", Value: "number",
			into:  &c.Supervisor.Policy.PerDestination,
			Short: "instances under way at once, for each host that receives them",
			Long: "How many instances are evacuated at once for each host that takes instances, on average: Nova's " +
				"scheduler spreads them.",
		},
		{
			Name: "leave_error", Group: Planning, Kind: YesNo, into: &c.Supervisor.Policy.LeaveError,
			Short: "do not evacuate instances in error",
			Long: "Whether instances that were in error when their host died stay there. By default they are " +
				"evacuated, and run afterwards.",
		},
		{
			Name: "reset_states", Group: Planning, Kind: SomeOf, Otherwise: "none", Value: "states",
			into:   &c.Supervisor.Policy.ResetStates,
			Values: []string{"paused", "rescued", "suspended"},
			Short:  "states to reset before the evacuation",
			Long: "Which of paused, suspended and rescued instances are reset to error: Nova evacuates them only " +
				"then, and boots them on another host. Their memory is lost with their host in any case.",
		},
		{
			Name: "instance_rules", Group: Evacuation, Kind: Rules, Otherwise: "all", Value: "rules",
			into:  &c.Supervisor.Policy.Rules.Instances,
			Short: "which instances are evacuated",
			Long: "Which instances are evacuated, and which of them are stopped then: rules with commas between " +
				"them, of which the first that fits counts, such as 'leave name:amphora-*, stopped " +
				"tag:start-by-hand, evacuate metadata:HA_Enabled=true, leave all'. One that none fits is evacuated.",
		},
		{
			Name: "instance_tiers", Group: Planning, Kind: Tiers, Otherwise: "all in one", Value: "rules",
			into:  &c.Supervisor.Policy.Rules.Tiers,
			Short: "in which order instances are evacuated",
			Long: "In which order the instances of a host are evacuated: rules with commas between them, of which " +
				"the first that fits gives an instance its tier, from 0 to 1000, such as '1 tag:database, tier " +
				"flavor:ha:tier, 900 project:ID'. One that none fits is of tier 500. The lowest goes first, and the " +
				"next one when its instances are back.",
		},
		{
			Name: "tier_delay", Group: Planning, Kind: Seconds, MaxDuration: maxDelay, Default: "0", Value: "seconds",
			into:  &c.Supervisor.Policy.TierDelay,
			Short: "seconds between two tiers",
			Long: "How many seconds after the last instance of a tier is back the next tier begins, at the earliest: " +
				"time for what runs in them to start.",
		},
		{
			Name: "local_disks", Group: Evacuation, Kind: OneOf, Default: rules.Evacuate, Value: "what",
			into:   &c.Supervisor.Policy.Rules.LocalDisks,
			Values: []string{rules.Evacuate, rules.Leave},
			Short:  "evacuate or leave instances whose disks are on the host",
			Long: "What becomes of an instance whose root or ephemeral disk is no volume, unless an aggregate says that " +
				"its host shares its disks: evacuate, and its data is lost where the new host does not reach that disk; or " +
				"leave, and it runs again, with its disk, when its host is back.",
		},
		{
			Name: "storm_share", Group: Supervision, Kind: Number, Max: 100, StrictMax: true, Default: "50", Value: "percent",
			into:  &c.Supervisor.Guard.Share,
			Short: "percent of hosts that may be down",
			Long: "When more of the compute hosts than this many percent are down, no new evacuation begins until " +
				"fewer are: most likely it is not the hosts that are broken. 100 is no bound.",
		},
		{
			Name: "storm_hosts", Group: Supervision, Kind: Number, Max: maxCount, Otherwise: "no bound", Value: "number",
			into:  &c.Supervisor.Guard.Hosts,
			Short: "number of hosts that may be down",
			Long:  "As storm_share, as a number of hosts. Empty is no bound.",
		},
		{
			Name: "storm_delay", Group: Supervision, Kind: Seconds, MaxDuration: maxDelay, Default: "0", Value: "seconds",
			into:  &c.Supervisor.Guard.Cooldown,
			Short: "seconds between a storm and the next evacuation",
			Long: "For how many seconds after too many hosts were down no evacuation begins: time for hosts that " +
				"have their power back to boot.",
		},
		{
			Name: "evacuate_delay", Group: Supervision, Kind: Seconds, MaxDuration: maxDelay, Default: "0", Value: "seconds",
			into:  &c.Supervisor.EvacuateDelay,
			Short: "seconds between a fencing and its evacuation",
			Long: "How many seconds after its fencing a host's evacuation begins, at the earliest: time for a " +
				"storage to end the locks of the dead host.",
		},
		{
			Name: "before_evacuation", Group: Evacuation, Kind: Command, Otherwise: "none", Value: "command",
			into:  &c.BeforeEvacuation,
			Short: "a command that has to succeed before a host is evacuated",
			Long: "A program of yours on every controller, with arguments, which has to succeed before anything is " +
				"sent from a fenced host, such as one that ends the host's locks in the storage. No shell reads it.",
		},
		{
			Name: "after_evacuation", Group: Evacuation, Kind: Command, Otherwise: "none", Value: "command",
			into:  &c.AfterEvacuation,
			Short: "a command that has to succeed after a host was evacuated",
			Long: "As before_evacuation, when nothing is left to be sent, and before the host is powered on. " +
				"If it prints the line 'nova-evac: queue purged', the host's RPC queue counts as empty.",
		},
		{
			Name: "command_timeout", Group: Evacuation, Kind: Seconds, MaxDuration: MaxTimeout, Default: "60", Value: "seconds",
			into:  &c.CommandTimeout,
			Short: "seconds that such a command may take",
			Long: "How many seconds before_evacuation and after_evacuation may take. Then they are killed, and tried " +
				"again.",
		},
		{
			Name: "manual_return", Group: Supervision, Kind: YesNo, into: &c.Supervisor.ManualReturn,
			Short: "put hosts back into service by hand only",
			Long: "Whether a host that is on again, and ready, waits for an operator's 'nova-evac admit' instead of " +
				"being enabled in Nova by itself.",
		},
		{
			Name: "flapping", Group: Supervision, Kind: Number, Max: maxCount, Otherwise: "no bound", Value: "number",
			into:  &c.Supervisor.Flapping.Fencings,
			Short: "fencings after which a host is put back into service by hand only",
			Long: "A host that was fenced so many times within flapping_time is evacuated, and then waits for " +
				"'nova-evac admit'. Empty is no bound.",
		},
		{
			Name: "flapping_time", Group: Supervision, Kind: Seconds, MaxDuration: maxDelay, Default: "24h", Value: "seconds",
			into:  &c.Supervisor.Flapping.Within,
			Short: "the time for flapping",
			Long:  "The time within which flapping counts the fencings of a host.",
		},
		{
			Name: "healthy_delay", Group: Supervision, Kind: Seconds, MaxDuration: maxDelay, Default: "0", Value: "seconds",
			into:  &c.Supervisor.HealthyDelay,
			Short: "seconds for which a host has to be well before it is back in service",
			Long: "How many seconds a host that is back has to be ready without a break, in the cluster and in Nova, " +
				"before it is put back into service.",
		},
		{
			Name: "verify_timeout", Group: Supervision, Kind: Seconds, MaxDuration: time.Hour, Default: "180", Value: "seconds",
			into:  &c.Supervisor.VerifyTimeout,
			Short: "seconds before an evacuated guest without a sign of life is reported",
			Long: "How many seconds an evacuated guest may take to write to a disk and to exchange packets before it is " +
				"reported as a suspect. 0 disables the verification of evacuated instances.",
		},
		{
			Name: "power_on", Group: Evacuation, Kind: OneOf, Default: "evacuated", Value: "when",
			into:   &c.PowerOn,
			Values: []string{"evacuated", powerOnNever},
			Short:  "when to power a fenced host on",
			Long: "When a fenced host is powered on again by the cluster: evacuated, when its instances have left " +
				"it; or never, then an operator does.",
		},
		{
			Name: "refence", Group: Evacuation, Kind: YesNo, Default: "yes", into: &c.Supervisor.Refence,
			Short: "fence a host again that is on too early",
			Long: "Whether a host that is on before its instances have left it, with no gate before its " +
				"nova-compute, is fenced again. This is done once. After that, and without it, instances that have " +
				"not been sent are held until an operator decides. A host from which none was sent keeps them.",
		},
		{
			Name: "reserve", Group: Supervision, Otherwise: "none", Value: "aggregate", into: &c.Supervisor.Reserve,
			Short: "aggregate of the hosts that stand by",
			Long: "The host aggregate whose hosts stand by: they are disabled in Nova until an evacuation finds no " +
				"room elsewhere, and again when they have no instances and no host is fenced any more.",
		},
		{
			Name: "metrics", Group: Supervision, Kind: Loopback, Otherwise: "none", Value: "address", into: &c.Metrics,
			Short: "where to show metrics and a page, as 127.0.0.1:9817",
			Long: "An address of the loopback, with a port, such as 127.0.0.1:9817, where the supervisor shows " +
				"/metrics to Prometheus, and / to a browser. It asks for no password. Empty is none.",
		},
		{
			Name: "webhook", Group: Supervision, Kind: Web, Otherwise: "none", Value: "url", into: &c.Webhook,
			Short: "address that is told what happens",
			Long: "An address that is sent a JSON object for each event: a host is fenced, evacuated, held, let in, " +
				"and so on. Empty is none.",
		},
		{
			Name: "webhook_secret_file", Group: Supervision, Kind: File, Otherwise: "no signature", Value: "file",
			into:  &c.WebhookSecretFile,
			Short: "a file with the key that signs events",
			Long: "A file, on every controller, whose first line is the key with which events for webhook are " +
				"signed. It is read again for each.",
		},
		{
			Name: "host", Otherwise: "the machine's own name", Value: "name",
			Short: "Nova's name of the host",
			Long:  "Nova's name of the host. By default it is the machine's own.",
		},
		{
			Name: "state_dir", Default: "/run/nova-evac", Value: "directory", Unique: true,
			Short: "directory for socket and pid file",
			Long: "Where the supervisor keeps its control socket, its pid file and its journal, and the gate agent " +
				"notes that it was started.",
		},
		{
			Name: "log_file", Default: "/var/log/nova-evac.log", Value: "file", Unique: true,
			Short: "the supervisor's log",
			Long:  "The file that the supervisor logs to, besides syslog.",
		},
		{
			Name: "nova_timeout", Group: Hook, Kind: Seconds, MaxDuration: MaxTimeout, Default: "5", Value: "seconds",
			Short: "seconds that off may take in Nova",
			Long: "How many seconds off may take to tell Nova. The record is written first, and is enough: Nova " +
				"being away never makes off fail.",
		},
		{
			Name: "on_wait", Group: Hook, Kind: Seconds, MaxDuration: MaxTimeout, Default: "0", Value: "seconds",
			Short: "seconds that on waits for the instances to leave",
			Long: "How many seconds on waits until nothing is left to evacuate. It holds up the whole cluster's next " +
				"transition for that long.",
		},
		{
			Name: "record_only", Group: Hook, Letter: "r", Value: "mode",
			Short: "keep the device without effect",
			Long: "2, Disabled or disabled makes the device do nothing, as in fence_compute. Any other value changes " +
				"nothing.",
		},
	}
}

// Offered gives parameters in the order of the table. Each wanted one is the name of a group or of a parameter.
func Offered(wanted ...string) []Parameter {
	return slices.DeleteFunc(slices.Clone(parameters), func(p Parameter) bool {
		return !slices.Contains(wanted, p.Name) && (p.Group == "" || !slices.Contains(wanted, p.Group))
	})
}

// FromEnvironment gives the parameters that the shell also takes from variables.
func FromEnvironment() []Parameter {
	return slices.DeleteFunc(slices.Clone(parameters), func(p Parameter) bool { return p.Env == nil })
}

// Default gives the text that counts if none is given for a parameter. It panics if there is no such parameter.
func Default(name string) string { return lookup(name).Default }

// lookup finds a parameter by its name. It panics if there is
// none, because only the program's own code names parameters here.
func lookup(name string) Parameter {
	for _, p := range parameters {
		if p.Name == name {
			return p
		}
	}
	panic("there is no parameter " + name)
}

// Spellings gives all names that the parameter is read under.
func (p Parameter) Spellings() []string {
	return slices.DeleteFunc([]string{p.Equal, p.Name, p.Old, p.Silent}, func(name string) bool { return name == "" })
}

// names maps every spelling, with underscores, to the name of its parameter.
var names = func() map[string]string {
	names := map[string]string{}
	for _, p := range parameters {
		for _, spelling := range p.Spellings() {
			names[spelling] = p.Name
		}
	}
	return names
}()

// Known gives every name that a parameter is read under, sorted.
func Known() []string { return slices.Sorted(maps.Keys(names)) }

// Parameters takes parameters as users write them, and gives them under their own names. `-` and `_` are the same.
// If a parameter is given under its name and under another spelling, the name counts. An empty value counts as not
// given. Unknown parameters are left out without an error: Pacemaker and other agents add parameters of their own.
func Parameters(given map[string]string) map[string]string {
	known := map[string]string{}
	for _, other := range []bool{false, true} { // first the names, then the other spellings
		for spelling, value := range given {
			spelling = strings.ReplaceAll(spelling, "-", "_")
			name, ours := names[spelling]
			if !ours || other != (spelling != name) || known[name] != "" {
				continue
			}
			if lookup(name).Kind != Password {
				value = strings.TrimSpace(value)
			}
			if value != "" {
				known[name] = value
			}
		}
	}
	return known
}

// texts gives a text for each parameter that has one.
func texts(of func(Parameter) string) map[string]string {
	found := map[string]string{}
	for _, p := range parameters {
		if text := of(p); text != "" {
			found[p.Name] = text
		}
	}
	return found
}

// environment reads the OS_* variables.
func environment(env func(string) string) map[string]string {
	return texts(func(p Parameter) string {
		for _, variable := range p.Env {
			if value := env(variable); value != "" {
				return value
			}
		}
		return ""
	})
}
