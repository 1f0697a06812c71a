//go:build integration

package deploy

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// configMapPeriod is how often the fake kubelet refreshes a pod's copies of ConfigMaps. It is longer than the minimum
// duration of the preStop hook, so pods can start and stop before the other pods see a new cluster size.
const configMapPeriod = 10 * time.Second

// createSandbox gives the pod its network namespace, its environment, and a read-only root directory with its volumes.
func (p *pod) createSandbox() error {
	s, ids := p.site, p.Spec.SecurityContext
	_, tag, _ := strings.Cut(p.spec.Image, ":")
	image := s.images[tag]
	if image == nil {
		return fmt.Errorf("there is no image %s", p.spec.Image)
	}
	root := filepath.Join(s.dir, p.Metadata.UID)
	p.box = container{root: root, env: slices.Clone(image.env), entrypoint: image.entrypoint,
		user: syscall.Credential{Uid: ids.RunAsUser, Gid: ids.RunAsGroup, Groups: []uint32{ids.FSGroup}}}
	hosts := fmt.Sprintf("127.0.0.1 localhost\n%s %s.%s.%s %[2]s\n",
		p.ip, p.Metadata.Name, p.Spec.Subdomain, s.domain())
	resolver := fmt.Sprintf("nameserver %s\nsearch %s svc.cluster.local cluster.local\noptions ndots:5\n",
		s.gateway, s.domain())
	return errors.Join(
		configureNetwork(`netns add %[1]s
			link add name %[1]s master %[2]s up type veth peer name eth0 netns %[1]s`, p.ip, s.namespace),
		p.inside(func() error {
			return configureNetwork("link set lo up\nlink set eth0 up\naddress add %s/24 dev eth0", p.ip)
		}),
		p.setEnvironment(),
		runQuietly(exec.Command("cp", "--archive", "--link", image.root, root)),
		os.WriteFile(root+"/etc/hosts", []byte(hosts), 0o644),
		os.WriteFile(root+"/etc/resolv.conf", []byte(resolver), 0o644),
		syscall.Mount(root, root, "", syscall.MS_BIND, ""),
		p.mountVolumes(),
		syscall.Mount("", root, "", syscall.MS_REMOUNT|syscall.MS_BIND|syscall.MS_RDONLY, ""))
}

// removeSandbox unmounts the volumes. Packets for the pod's address get no answer afterwards.
func (p *pod) removeSandbox() error {
	return errors.Join(syscall.Unmount(p.box.root, syscall.MNT_DETACH),
		configureNetwork("link delete %[1]s\nnetns delete %[1]s", p.ip))
}

// inside calls f on a thread that is in the pod's network namespace and has the pod's host name. Processes that f
// starts inherit both.
func (p *pod) inside(f func() error) error {
	space, err := os.Open("/run/netns/" + p.ip.String())
	if err != nil {
		return err
	}
	defer space.Close()
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // The thread stays locked, so that no other goroutine ever runs in the namespaces.
		err := errors.Join(unix.Setns(int(space.Fd()), unix.CLONE_NEWNET), unix.Unshare(unix.CLONE_NEWUTS))
		if err == nil {
			err = errors.Join(unix.Sethostname([]byte(p.Metadata.Name)), f())
		}
		result <- err
	}()
	return <-result
}

func (s *site) secret(name string) (map[string][]byte, error) {
	var secret struct{ Data map[string][]byte }
	err := s.get("secrets/"+name, &secret)
	return secret.Data, err
}

func (p *pod) setEnvironment() error {
	var references []string
	set := func(name, value string) {
		p.box.env, references = append(p.box.env, name+"="+value), append(references, "$("+name+")", value)
	}
	set("HOSTNAME", p.Metadata.Name)
	set("KUBERNETES_SERVICE_HOST", p.site.gateway.String())
	for _, from := range p.spec.EnvFrom {
		data, err := p.site.secret(from.SecretRef.Name)
		if err != nil {
			return err
		}
		for name, value := range data {
			set(name, string(value))
		}
	}
	for _, v := range p.spec.Env {
		switch from := v.ValueFrom; {
		case from.SecretKeyRef.Name != "":
			data, err := p.site.secret(from.SecretKeyRef.Name)
			if err != nil {
				return err
			}
			set(v.Name, string(data[from.SecretKeyRef.Key]))
		case from.FieldRef.FieldPath == "metadata.name":
			set(v.Name, p.Metadata.Name)
		case from.FieldRef.FieldPath == "metadata.namespace":
			set(v.Name, p.site.namespace)
		default:
			set(v.Name, strings.NewReplacer(references...).Replace(v.Value))
		}
	}
	return nil
}

func (p *pod) mountVolumes() error {
	for _, m := range p.spec.VolumeMounts {
		i := slices.IndexFunc(p.Spec.Volumes, func(v volumeSpec) bool { return v.Name == m.Name })
		dir, err := p.prepareVolume(p.Spec.Volumes[i])
		if err != nil {
			return err
		}
		to := p.box.root + m.MountPath
		if err := errors.Join(os.MkdirAll(to, 0o755), syscall.Mount(dir, to, "", syscall.MS_BIND, "")); err != nil {
			return err
		}
	}
	return nil
}

// claimDir returns the directory that serves as the volume of a PersistentVolumeClaim. A new claim gets a new directory
// that contains lost+found, like a new ext4 file system.
func (s *site) claimDir(name string) (string, error) {
	var claim struct{ Metadata metadata }
	if err := s.get("persistentvolumeclaims/"+name, &claim); err != nil {
		return "", err
	}
	dir := filepath.Join(s.dir, claim.Metadata.UID)
	return dir, os.MkdirAll(dir+"/lost+found", 0o700)
}

// prepareVolume creates or renews the directory of a volume, which belongs to root and to the pod's fsGroup.
func (p *pod) prepareVolume(v volumeSpec) (dir string, err error) {
	dir = p.box.root + "-" + v.Name
	content := map[string][]byte{}
	switch {
	case v.PersistentVolumeClaim.ClaimName != "":
		dir, err = p.site.claimDir(v.PersistentVolumeClaim.ClaimName)
	case v.Secret.SecretName != "":
		content, err = p.site.secret(v.Secret.SecretName)
	case v.ConfigMap.Name != "":
		var configMap struct{ Data map[string]string }
		err = p.site.get("configmaps/"+v.ConfigMap.Name, &configMap)
		for name, text := range configMap.Data {
			content[name] = []byte(text)
		}
	}
	if err != nil {
		return "", err
	}
	group, draft := int(p.Spec.SecurityContext.FSGroup), dir+"/..draft"
	err = errors.Join(os.MkdirAll(dir, 0o700), os.Chown(dir, 0, group), os.Chmod(dir, 0o775|os.ModeSetgid))
	for name, text := range content {
		mode := cmp.Or(v.Secret.DefaultMode, 0o644)
		err = errors.Join(err, os.WriteFile(draft, text, mode), os.Rename(draft, filepath.Join(dir, name)))
	}
	return dir, err
}

// refreshConfigMaps periodically updates the pod's copies of its ConfigMaps until the pod terminates. If a ConfigMap is
// deleted, its copy stays unchanged.
func (p *pod) refreshConfigMaps() {
	for pause(p.wanted, configMapPeriod) {
		for _, v := range p.Spec.Volumes {
			if v.ConfigMap.Name != "" {
				_, err := p.prepareVolume(v)
				p.note(err)
			}
		}
	}
}
