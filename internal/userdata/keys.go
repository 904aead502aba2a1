package userdata

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// unchecked is the comment that exempts a key: one of a newer cloud-init, or of a custom module.
const unchecked = "# hostformat: unchecked"

// keyGroup has keys, separated by whitespace, whose values have the same type.
type keyGroup struct {
	must  string
	valid func(*yaml.Node) bool
	keys  string
}

// topKeys are those in the schemas of cloud-init 22.4 and 26.2. A list or a mapping may be null,
// which is what a template leaves if it has nothing to put there.
var topKeys = []keyGroup{
	{"text; put it in quotes", isText, `authkey_hash byobu_by_default disable_root_opts final_message fqdn hostname
		locale_configfile password timezone yum_repo_dir`},
	{"true or false", isSwitch, `allow_public_ssh_keys apt_reboot_if_required apt_update apt_upgrade create_hostname_file
		disable_ec2_metadata disable_root manage_resolv_conf migrate no_ssh_fingerprints package_reboot_if_required
		package_update package_upgrade prefer_fqdn_over_hostname preserve_hostname ssh_deletekeys ssh_quiet_keygen`},
	{"a single value", matches(``), `apt_pipelining launch-index locale manage_etc_hosts resize_rootfs ssh_pwauth version`},
	{`a list; begin each item with "- "`, anyOf(isList, isNull), `bootcmd cloud_config_modules cloud_final_modules
		cloud_init_modules fs_setup mount_default_fields mounts packages runcmd ssh_authorized_keys
		ssh_fp_console_blacklist ssh_genkeytypes ssh_import_id ssh_key_console_blacklist write_files`},
	{"a mapping", anyOf(isMapping, isNull), `ansible apk_repos apt autoinstall ca-certs ca_certs chef chpasswd device_aliases
		disk_setup drivers fan growpart grub-dpkg grub_dpkg keyboard landscape lxd mcollective ntp output phone_home
		power_state puppet random_seed reporting resolv_conf rh_subscription rpi rsyslog salt_minion snap spacewalk ssh
		ssh_keys ssh_publish_hostkeys swap system_info ubuntu_advantage ubuntu_pro updates vendor_data wireguard
		yum_repos zypper`},
	{"text or a list", anyOf(isText, isList), `merge_how merge_type`},
	{"text or a mapping", anyOf(isText, isMapping, isNull), `user`},
	{"text, a list or a mapping", anyOf(isText, isList, isMapping, isNull), `groups users`},
}

// fileKeys are those of an item of write_files.
var fileKeys = []keyGroup{
	{"text; put it in quotes", isText, `path owner`},
	{"text; put it in quotes", anyOf(isText, isNull, isBinary), `content`},
	{`an octal number in quotes, such as "0644"`, isMode, `permissions`},
	{"b64, gzip, gzip+b64 or text/plain", matches(`^(?i:gz(ip)?|(gz(ip)?\+)?b(ase)?64|text/plain|)$`), `encoding`},
	{"true or false", isSwitch, `append defer`},
	{"a mapping", isMapping, `source`},
}

var (
	isSwitch = matches(`^(?i:true|false|yes|no|on|off|1|0)$`)
	isOctal  = matches(`^(0o)?[0-7]+$`)
	// isArgument accepts what a command gets as it was written. It would get 384 for 0600, and True for yes.
	isArgument = anyOf(isText, matches(`^(0|-?[1-9]\d*|-?(0|[1-9]\d*)\.(0|\d*[1-9])|\d{4}-\d\d-\d\d|True|False)$`))
)

func isBinary(n *yaml.Node) bool { return n.Tag == "!!binary" }

// isMode refuses 644 without quotes, which is a decimal number.
func isMode(n *yaml.Node) bool { return isOctal(n) && (isText(n) || n.Value[0] == '0') }

func matches(pattern string) func(*yaml.Node) bool {
	re := regexp.MustCompile(pattern)
	return func(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && re.MatchString(n.Value) }
}

func anyOf(tests ...func(*yaml.Node) bool) func(*yaml.Node) bool {
	return func(n *yaml.Node) bool {
		return slices.ContainsFunc(tests, func(test func(*yaml.Node) bool) bool { return test(n) })
	}
}

// keyChecker finds keys that cloud-init ignores, and values on which its modules fail.
type keyChecker struct {
	template string
	lines    []string // of the rendered text
}

func (c keyChecker) mapping(n *yaml.Node, groups []keyGroup) *mistake {
	for _, e := range entries(n) {
		if e.key.Line <= len(c.lines) && strings.Contains(c.lines[e.key.Line-1], unchecked) {
			continue
		}
		if m := c.entry(e, groups); m != nil {
			return m
		}
	}
	return nil
}

func (c keyChecker) entry(e entry, groups []keyGroup) *mistake {
	name := e.key.Value
	known, group := similarKey(name, groups)
	switch {
	case known == "" && e.value.Anchor != "":
		return nil // it is checked where an alias uses it
	case known == "":
		return &mistake{e.key.Line, fmt.Sprintf("cloud-init ignores %s; correct its name or its indentation, or add the comment %q if your image knows it", c.describe(name), unchecked)}
	case known != name:
		return &mistake{e.key.Line, fmt.Sprintf("cloud-init ignores %s; write %s", c.describe(name), known)}
	case !group.valid(e.value):
		return &mistake{e.key.Line, name + " must be " + group.must}
	}
	var first *mistake
	for _, item := range children(e.value) {
		switch name {
		case "bootcmd", "runcmd":
			first = cmp.Or(first, checkCommand(name, item))
		case "write_files":
			first = cmp.Or(first, c.file(item))
		case "groups":
			if isList(e.value) && !isText(item) && !isMapping(item) {
				return &mistake{item.Line, "an item of groups must be text or a mapping"}
			}
		}
	}
	return first
}

// describe names a key only if the template has it. Otherwise, it can be a part of a Secret.
func (c keyChecker) describe(key string) string {
	if strings.Contains(c.template, key+":") {
		return fmt.Sprintf("the key %+q", key)
	}
	return "the key in this line"
}

var withoutSeparators = strings.NewReplacer("_", "", "-", "")

// similarKey returns the key itself if it is known, or one that differs only in case, separators
// or a final s.
func similarKey(name string, groups []keyGroup) (key string, group keyGroup) {
	stem := func(s string) string { return strings.TrimSuffix(withoutSeparators.Replace(strings.ToLower(s)), "s") }
	for _, g := range groups {
		for known := range strings.FieldsSeq(g.keys) {
			if known == name {
				return known, g
			}
			if stem(known) == stem(name) {
				key, group = known, g
			}
		}
	}
	return key, group
}

func checkCommand(key string, n *yaml.Node) *mistake {
	if !isText(n) && !isList(n) && !isNull(n) {
		return &mistake{n.Line, "an item of " + key + ` must be text or a list, or cloud-init runs none of the commands; put it in quotes, especially if it contains ": "`}
	}
	for _, argument := range children(n) {
		if !isArgument(argument) {
			return &mistake{argument.Line, "an argument in " + key + " must be text, or the command gets another value; put it in quotes"}
		}
	}
	return nil
}

func (c keyChecker) file(n *yaml.Node) *mistake {
	noPath := &mistake{n.Line, "an item of write_files must be a mapping with a path"}
	if !isMapping(n) {
		return noPath
	}
	if m := c.mapping(n, fileKeys); m != nil {
		return m
	}
	fields := entries(n)
	path, encoding, content := valueOf(fields, "path"), valueOf(fields, "encoding"), valueOf(fields, "content")
	if path == nil || path.Value == "" {
		return noPath
	}
	if encoding != nil && strings.HasSuffix(encoding.Value, "64") && content != nil && isText(content) {
		if _, err := base64.StdEncoding.DecodeString(strings.ReplaceAll(content.Value, " ", "")); err != nil {
			return &mistake{content.Line, "content must be Base64, as encoding says; use the function base64"}
		}
	}
	return nil
}
